// Restores a bucket or a prefix. It can be submitted only after a dry run of exactly that restore has passed.
import { useEffect, useMemo, useState } from "preact/hooks";
import {
  checkRestore,
  type Difference,
  type Differences,
  getDifferences,
  type RestoreProgress,
  restore,
  type Scope,
} from "../../api/snapshots";
import { formatCount } from "../../lib/format";
import { useLoad } from "../../lib/use-load";
import { Button } from "../../ui/button";
import { closeDialog, Dialog, FormDialog, openDialog } from "../../ui/dialog";
import { ErrorNotice, Notice } from "../../ui/notice";
import { PrefixField } from "../../ui/prefix-field";
import { Loaded, Loading } from "../../ui/states";
import { Meter } from "../../ui/values";
import { type ChangeLabels, DifferenceTable } from "./differences";

const COUNTED_MAX = 10_000;
const SHOWN_MAX = 100;
const EFFECTS: ChangeLabels = {
  added: ["bad", "Delete"],
  removed: ["good", "Bring back"],
  modified: ["warn", "Replace"],
};

interface Props {
  scope: Scope;
  onChange: () => void;
}

function DryRun({ differences, next }: Differences) {
  const count = (change: Difference["change"]) => differences.filter((one) => one.change === change).length;
  if (differences.length === 0 && next === undefined) return <Notice>Nothing differs from the snapshot.</Notice>;
  return (
    <>
      <Notice tone={next === undefined ? "info" : "warn"}>
        Dry run: this would bring back {formatCount(count("removed"), "object")}, replace{" "}
        {count("modified").toLocaleString()} and delete {count("added").toLocaleString()}.
        {next !== undefined && ` That counts only the keys up to “${next}”; the restore covers the later ones too.`}
        {differences.length > SHOWN_MAX && ` The first ${SHOWN_MAX} are listed.`}
      </Notice>
      {differences.length > 0 && <DifferenceTable rows={differences.slice(0, SHOWN_MAX)} labels={EFFECTS} />}
    </>
  );
}

const outcomeOf = ({ restored, deleted }: RestoreProgress) =>
  `Restored ${formatCount(restored, "object")} and deleted ${deleted.toLocaleString()}`;

function Result({ total }: { total: RestoreProgress }) {
  if (total.safety === null) return <Notice>Nothing differs from the snapshot.</Notice>;
  const unlisted = total.skipped - total.skipped_keys.length;
  return (
    <>
      <Notice tone={total.skipped > 0 ? "info" : "good"}>{outcomeOf(total)}.</Notice>
      {total.skipped > 0 && (
        <Notice tone="warn">
          Skipped {formatCount(total.skipped, "object")} that clients changed meanwhile; another restore would replace
          them too.{"\n"}
          <span class="verbatim">{total.skipped_keys.join("\n")}</span>
          {unlisted > 0 && `\nand ${unlisted.toLocaleString()} more`}
        </Notice>
      )}
    </>
  );
}

/** `expected` is the number of changes in the dry run, if that saw all of them. */
function RunningDialog({ scope, onChange, expected }: Props & { expected: number | undefined }) {
  const [total, setTotal] = useState<RestoreProgress>();
  const [error, setError] = useState<unknown>();
  const stop = useMemo(() => new AbortController(), []);
  const run = () => {
    setError(undefined);
    restore(scope, setTotal, stop.signal).catch(setError).finally(onChange);
  };
  useEffect(() => {
    run();
    return () => stop.abort();
  }, []);
  const finished = total?.marker === null;
  const running = !finished && error === undefined;
  const safety = total?.safety;
  const handled = total ? total.restored + total.deleted + total.skipped : 0;
  return (
    <Dialog title={`Restore of ${scope.name}`}>
      <div class="stack">
        {running && (
          <div class="field" role="status">
            {expected ? <Meter label="Progress" value={handled} max={expected} /> : <Loading />}
            <p class="hint">
              {total && `${outcomeOf(total)} so far. `}Closing this dialog interrupts the restore; it can be resumed.
            </p>
          </div>
        )}
        <ErrorNotice error={error} />
        {error !== undefined && safety && <p>The restore is incomplete.</p>}
        {finished && <Result total={total} />}
        {safety && (
          <p>
            The objects as they were before are in the snapshot <strong>{safety}</strong>. Restoring that undoes this
            restore. It holds their space until you delete it.
          </p>
        )}
        {!running && (
          <div class="form-actions">
            {safety && <Button onClick={() => openRestore({ ...scope, name: safety }, onChange)}>Undo</Button>}
            <Button variant="primary" onClick={finished ? closeDialog : run}>
              {finished ? "Done" : "Try again"}
            </Button>
          </div>
        )}
      </div>
    </Dialog>
  );
}

function RestoreDialog({ scope: initial, onChange }: Props) {
  const [prefix, setPrefix] = useState(initial.prefix);
  const scope = { ...initial, prefix };
  const dryRun = useLoad(
    (signal) => checkRestore(scope, signal).then(() => getDifferences(scope, COUNTED_MAX, signal)),
    [prefix],
  );
  const found = dryRun.data;
  const expected = found?.next === undefined ? found?.differences.length : undefined;
  return (
    <FormDialog
      title={`Restore ${scope.bucket} from ${scope.name}?`}
      wide
      submit={prefix ? "Restore prefix" : "Restore bucket"}
      danger
      disabled={!found}
      onSubmit={async () => openDialog(<RunningDialog scope={scope} onChange={onChange} expected={expected} />)}
    >
      <PrefixField initial={prefix} onChange={setPrefix} />
      <Loaded of={dryRun}>{(data) => <DryRun {...data} />}</Loaded>
      <p class="muted">The present objects are first saved as another snapshot, so that you can undo the restore.</p>
    </FormDialog>
  );
}

export function openRestore(scope: Scope, onChange: () => void): void {
  openDialog(<RestoreDialog scope={scope} onChange={onChange} />);
}
