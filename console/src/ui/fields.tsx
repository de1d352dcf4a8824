// Labeled form controls. All are controlled, so what was typed survives an error.
import { type ComponentChildren, createContext } from "preact";
import { useContext, useId, useLayoutEffect } from "preact/hooks";
import { messageOf } from "../api/errors";

/** Thrown by a form's `onSubmit`, it is shown at the text field or list that has this label. */
export class FieldError extends Error {
  constructor(
    readonly label: string,
    message: string,
  ) {
    super(message);
  }
}

export const FieldErrorContext = createContext<FieldError | undefined>(undefined);

interface FieldProps<T> {
  label: string;
  hint?: ComponentChildren;
  value: T;
  onChange: (value: T) => void;
  disabled?: boolean;
}

interface ControlIds {
  id: string;
  "aria-describedby": string | undefined;
  "aria-invalid": true | undefined;
}

function Field(props: { label: string; hint?: ComponentChildren; children: (ids: ControlIds) => ComponentChildren }) {
  const id = useId();
  const thrown = useContext(FieldErrorContext);
  const error = thrown?.label === props.label ? thrown : undefined;
  useLayoutEffect(() => {
    if (error) document.getElementById(id)?.focus();
  }, [error]);
  const described = [error && `${id}-error`, props.hint && `${id}-hint`].filter(Boolean).join(" ");
  return (
    <div class="field">
      <label for={id}>{props.label}</label>
      {props.children({ id, "aria-describedby": described || undefined, "aria-invalid": error && true })}
      {error && (
        <p class="field-error" role="alert" id={`${id}-error`}>
          {messageOf(error)}
        </p>
      )}
      {props.hint && (
        <p class="hint" id={`${id}-hint`}>
          {props.hint}
        </p>
      )}
    </div>
  );
}

interface TextProps extends FieldProps<string> {
  type?: "password" | "number" | "datetime-local";
  placeholder?: string;
  required?: boolean;
  autofocus?: boolean;
  autocomplete?: string;
  min?: number;
  step?: "any";
  suggestions?: string[];
}

export function TextField({ label, hint, onChange, suggestions, type, ...input }: TextProps) {
  return (
    <Field label={label} hint={hint}>
      {(ids) => (
        <>
          <input
            autocomplete="off"
            autocapitalize="off"
            spellcheck={false}
            {...ids}
            {...input}
            // Preact types the props of an input per literal type; all of these take the same ones.
            type={(type ?? "text") as "text"}
            list={suggestions && `${ids.id}-list`}
            onInput={(event) => onChange(event.currentTarget.value)}
          />
          {suggestions && (
            <datalist id={`${ids.id}-list`}>
              {suggestions.map((suggestion) => (
                <option key={suggestion} value={suggestion} />
              ))}
            </datalist>
          )}
        </>
      )}
    </Field>
  );
}

/** A monospaced editor for JSON and lists. */
export function CodeField({
  label,
  hint,
  value,
  onChange,
  disabled,
  rows = 14,
}: FieldProps<string> & { rows?: number }) {
  return (
    <Field label={label} hint={hint}>
      {(ids) => (
        <textarea
          {...ids}
          rows={rows}
          value={value}
          readOnly={disabled}
          spellcheck={false}
          autocapitalize="off"
          onInput={(event) => onChange(event.currentTarget.value)}
        />
      )}
    </Field>
  );
}

export function SelectField<T extends string>(
  props: FieldProps<T> & { options: (readonly [value: T, text: string])[] },
) {
  return (
    <Field label={props.label} hint={props.hint}>
      {(ids) => (
        <select
          {...ids}
          value={props.value}
          disabled={props.disabled}
          onChange={(event) => props.onChange(event.currentTarget.value as T)}
        >
          {props.options.map(([value, text]) => (
            <option key={value} value={value}>
              {text}
            </option>
          ))}
        </select>
      )}
    </Field>
  );
}

export function Checkbox({ label, hint, value, onChange, disabled }: FieldProps<boolean>) {
  return (
    <label class="check">
      <input
        type="checkbox"
        checked={value}
        disabled={disabled}
        onChange={(event) => onChange(event.currentTarget.checked)}
      />
      <span>
        {label}
        {hint && <span class="hint">{hint}</span>}
      </span>
    </label>
  );
}

/** Any subset of `options`. */
export function CheckboxGroup({ label, hint, value, onChange, options }: FieldProps<string[]> & { options: string[] }) {
  const toggle = (option: string, on: boolean) =>
    onChange(on ? [...value, option] : value.filter((one) => one !== option));
  return (
    <fieldset class="field">
      <legend>{label}</legend>
      <div class="check-group">
        {options.map((option) => (
          <Checkbox key={option} label={option} value={value.includes(option)} onChange={(on) => toggle(option, on)} />
        ))}
      </div>
      {hint && <p class="hint">{hint}</p>}
    </fieldset>
  );
}
