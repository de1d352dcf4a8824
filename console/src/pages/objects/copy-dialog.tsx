import { useState } from "preact/hooks";
import { listBuckets } from "../../api/buckets";
import type { Entry } from "../../api/listing";
import { formatBytes, formatCount } from "../../lib/format";
import { asFolder, nameOf } from "../../lib/keys";
import { useLoad } from "../../lib/use-load";
import { FormDialog } from "../../ui/dialog";
import { Checkbox, TextField } from "../../ui/fields";
import { Notice } from "../../ui/notice";
import { Loaded } from "../../ui/states";
import { toast } from "../../ui/toast";
import { copyAll, OBJECTS_MAX, planFor } from "./bulk";
import { useBulk } from "./bulk-progress";
import { findNullVersions, type Losses, LossNotice, lossesAmong, useConsequences } from "./versioning";

interface Props {
  bucket: string;
  /** The folder that contains the selection. */
  folder: string;
  selection: Entry[];
  move: boolean;
  onChange: (succeeded: boolean) => void;
}

/** Maps source keys to destination keys. One item takes `path` as its new name; several go into the folder `path`. */
function renamer(folder: string, only: Entry | undefined, path: string): (key: string) => string {
  if (only?.kind === "object") return (key) => (asFolder(path) === path ? path + nameOf(key) : path);
  return (key) => asFolder(path) + key.slice((only?.key ?? folder).length);
}

/** A move takes the current version along, so only older ones can be lost. */
async function findLosses(bucket: string, selection: Entry[], objects: Entry[], signal: AbortSignal): Promise<Losses> {
  const losses = lossesAmong(await findNullVersions(bucket, selection, signal), objects);
  return losses === "unknown" ? losses : losses.filter(({ latest }) => !latest);
}

export function CopyDialog({ bucket, folder, selection, move, onChange }: Props) {
  const [only] = selection.length === 1 ? selection : [];
  const [targetBucket, setTargetBucket] = useState(bucket);
  const [path, setPath] = useState(only?.key ?? folder);
  const [replace, setReplace] = useState(false);
  const [keepProtection, setKeepProtection] = useState(move);
  const buckets = useLoad(listBuckets, []);
  const plan = useConsequences(bucket, async (versioning, signal) => {
    const found = await planFor(bucket, selection, false, signal);
    const mayLose = move && versioning === "Suspended";
    return { ...found, losses: mayLose ? await findLosses(bucket, selection, found.objects, signal) : [] };
  });
  const bulk = useBulk(onChange);
  const verb = move ? "Move" : "Copy";
  const targetKey = renamer(folder, only, path);
  // A folder's own marker has no name when its contents go to the top of a bucket.
  const objects = (plan.data?.objects ?? []).filter(({ key }) => targetKey(key) !== "");
  const count = formatCount(objects.length, "object");

  const submit = async () => {
    if (move) await plan.confirm();
    const job = { bucket, objects, targetBucket, targetKey, move, replace, keepProtection };
    await bulk.run(objects.length, (report, signal) => copyAll(job, report, signal)).finally(plan.reload);
    toast(`${move ? "Moved" : "Copied"} ${count}`);
  };
  return (
    <FormDialog
      title={`${verb} ${only ? nameOf(only.key) : formatCount(selection.length, "item")}`}
      submit={plan.data ? `${verb} ${count}` : "Counting…"}
      disabled={objects.length === 0 || !plan.data?.complete}
      onSubmit={submit}
    >
      <TextField
        label="Destination bucket"
        required
        value={targetBucket}
        onChange={setTargetBucket}
        suggestions={buckets.data?.map(({ name }) => name) ?? []}
      />
      <TextField
        label={only ? "Destination path" : "Destination folder"}
        value={path}
        onChange={setPath}
        hint={objects[0] && `${objects[0].key} → ${targetBucket}/${targetKey(objects[0].key)}`}
      />
      <Checkbox label="Replace objects that exist at the destination" value={replace} onChange={setReplace} />
      {move && (
        <Checkbox
          label="Keep ACLs, retention and legal holds"
          hint={
            keepProtection
              ? "Those that you may not read are lost. An object is not moved if they cannot be set at the destination."
              : "The moved objects lose them, and get the defaults of the destination."
          }
          value={keepProtection}
          onChange={setKeepProtection}
        />
      )}
      <Loaded of={plan}>
        {({ bytes, complete, losses }) =>
          complete ? (
            <>
              <p class="muted">
                {count}, {formatBytes(bytes)}. {losses.length > 0 ? "Other" : "Older"} versions stay where they are.
                {!move && " ACLs, retention and legal holds are not copied."}
              </p>
              <LossNotice losses={losses} />
            </>
          ) : (
            <Notice tone="warn">
              The console handles at most {OBJECTS_MAX.toLocaleString()} objects at once; use aws-cli or rclone.
            </Notice>
          )
        }
      </Loaded>
      {bulk.meter}
    </FormDialog>
  );
}
