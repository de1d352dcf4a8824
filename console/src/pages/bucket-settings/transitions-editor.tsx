import { mdiClose, mdiPlus } from "@mdi/js";
import type { Transition } from "../../api/lifecycle";
import { Button, IconButton } from "../../ui/button";
import { TextField } from "../../ui/fields";

interface Props {
  /** What is moved, in lower case. */
  subject: string;
  transitions: Transition[];
  onChange: (transitions: Transition[]) => void;
}

/** Edits the transitions of one kind. A date or a number of versions to keep is shown only where it is set. */
export function TransitionsEditor({ subject, transitions, onChange }: Props) {
  const change = (index: number, changes: Partial<Transition>) =>
    onChange(transitions.map((old, at) => (at === index ? { ...old, ...changes } : old)));
  return (
    <div class="stack">
      {transitions.map(({ storageClass, days, date, kept }, index) => (
        <div key={index} class="columns">
          <TextField
            label={`Move ${subject} to class`}
            required
            value={storageClass}
            onChange={(value) => change(index, { storageClass: value })}
          />
          {date === undefined ? (
            <TextField
              label={`Move ${subject} after (days)`}
              type="number"
              min={0}
              required
              value={days}
              onChange={(value) => change(index, { days: value })}
            />
          ) : (
            <TextField
              label={`Move ${subject} on (midnight UTC)`}
              required
              value={date}
              onChange={(value) => change(index, { date: value })}
            />
          )}
          {kept !== undefined && (
            <TextField
              label="Older versions to leave in place"
              type="number"
              min={1}
              value={kept}
              onChange={(value) => change(index, { kept: value })}
            />
          )}
          <IconButton
            icon={mdiClose}
            label={`Remove transition ${index + 1} of ${subject}`}
            onClick={() => onChange(transitions.filter((_, at) => at !== index))}
          />
        </div>
      ))}
      <div>
        <Button icon={mdiPlus} onClick={() => onChange([...transitions, { storageClass: "STANDARD_IA", days: "30" }])}>
          Add a transition for {subject}
        </Button>
      </div>
    </div>
  );
}
