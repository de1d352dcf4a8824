import type { ComponentChildren } from "preact";
import { useAction } from "../lib/use-action";
import { Button } from "./button";
import { FieldError, FieldErrorContext } from "./fields";
import { ErrorNotice } from "./notice";

export interface FormProps {
  children?: ComponentChildren;
  /** The text of the submit button; without it the form is read-only. */
  submit: string | undefined;
  danger?: boolean;
  disabled?: boolean;
  /** What it throws is shown above the buttons, or at the field of a FieldError. */
  onSubmit: () => Promise<unknown>;
  /** Further buttons. */
  actions?: ComponentChildren;
}

export function Form({ children, submit, danger, disabled, onSubmit, actions }: FormProps) {
  const action = useAction();
  const send = (event: Event) => {
    event.preventDefault();
    if (submit && !disabled) void action.run(onSubmit);
  };
  const atField = action.error instanceof FieldError ? action.error : undefined;
  return (
    <form class="stack" onSubmit={send}>
      <FieldErrorContext.Provider value={atField}>{children}</FieldErrorContext.Provider>
      {!atField && <ErrorNotice error={action.error} />}
      {(submit || actions) && (
        <div class="form-actions">
          {actions}
          {submit && (
            <Button submit variant={danger ? "danger" : "primary"} busy={action.busy} disabled={disabled}>
              {submit}
            </Button>
          )}
        </div>
      )}
    </form>
  );
}
