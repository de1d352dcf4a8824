import { useState } from "preact/hooks";
import { asFolder } from "../lib/keys";
import { Checkbox, TextField } from "./fields";

interface Props {
  label?: string;
  /** Read only at first. A stored prefix that is no folder keeps its meaning. */
  initial: string;
  onChange: (prefix: string) => void;
}

/** A key prefix. `logs` means the folder `logs/`, and covers `logs-kept/` only if the user asks for that. */
export function PrefixField({ label = "Prefix", initial, onChange }: Props) {
  const [typed, setTyped] = useState(initial);
  const [partial, setPartial] = useState(asFolder(initial) !== initial);
  const change = (text: string, isPartial: boolean) => {
    setTyped(text);
    setPartial(isPartial);
    onChange(isPartial ? text : asFolder(text));
  };
  const folder = asFolder(typed);
  const meaning = partial && folder !== typed ? `All keys that begin with “${typed}”.` : `The folder “${folder}”.`;
  return (
    <div class="field">
      <TextField
        label={label}
        value={typed}
        onChange={(text) => change(text, partial)}
        hint={typed ? meaning : "Leave it empty for the whole bucket."}
      />
      {folder !== typed && (
        <Checkbox label="Match any key that begins with this" value={partial} onChange={(on) => change(typed, on)} />
      )}
    </div>
  );
}
