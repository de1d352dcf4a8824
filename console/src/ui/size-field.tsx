import { useState } from "preact/hooks";
import { SelectField, TextField } from "./fields";

const UNITS = ["bytes", "KiB", "MiB", "GiB", "TiB"];
const DEFAULT_UNIT = "GiB";

const bytesOf = (unit: string) => 1024 ** UNITS.indexOf(unit);

/** A limit on bytes, as a number and its unit; null: no limit. */
export function useSizeField(label: string, initial: number | null, hint?: string) {
  // The largest unit that gives a whole number, so that saving does not round the limit.
  const [unit, setUnit] = useState((initial && UNITS.findLast((one) => initial % bytesOf(one) === 0)) || DEFAULT_UNIT);
  const [size, setSize] = useState(initial ? `${initial / bytesOf(unit)}` : "");
  const field = (
    <div class="columns">
      <TextField
        label={label}
        type="number"
        min={0}
        step="any"
        placeholder="No limit"
        hint={hint}
        value={size}
        onChange={setSize}
      />
      <SelectField label="Unit" options={UNITS.map((one) => [one, one])} value={unit} onChange={setUnit} />
    </div>
  );
  return { bytes: size ? Math.round(Number(size) * bytesOf(unit)) : null, field };
}
