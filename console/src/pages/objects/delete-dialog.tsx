import { useState } from "preact/hooks";
import type { Versioning } from "../../api/buckets";
import type { Entry } from "../../api/listing";
import { formatBytes, formatCount } from "../../lib/format";
import { nameOf } from "../../lib/keys";
import { FormDialog } from "../../ui/dialog";
import { Checkbox } from "../../ui/fields";
import { Notice } from "../../ui/notice";
import { Loaded } from "../../ui/states";
import { toast } from "../../ui/toast";
import { abortAll, deleteAll, incompleteUploadsOf, OBJECTS_MAX, planFor } from "./bulk";
import { useBulk } from "./bulk-progress";
import { findNullVersions, type Losses, LossNotice, lossesAmong, useConsequences } from "./versioning";

interface Props {
  bucket: string;
  /** The folder with the empty key stands for the whole bucket. */
  selection: Entry[];
  mayDeleteVersions: boolean;
  /** Also aborts all incomplete uploads of the bucket. */
  abortUploads?: boolean;
  onChange: (succeeded: boolean) => void;
}

function consequence(versioning: Versioning | "unknown", objectCount: number, losses: Losses): string {
  if (versioning === "Enabled") return "The bucket keeps versions, so you can undelete later.";
  if (versioning === "Off") return "This cannot be undone.";
  if (versioning === "unknown") return "This may be permanent: you are not allowed to see the bucket's versioning.";
  if (losses === "unknown") return "";
  const kept = objectCount - losses.filter(({ latest }) => latest).length;
  if (kept === 0) return "This cannot be undone.";
  return `You can undelete ${kept === objectCount ? "" : `only ${kept.toLocaleString()} of them `}later.`;
}

export function DeleteDialog({ bucket, selection, mayDeleteVersions, abortUploads, onChange }: Props) {
  const [versions, setVersions] = useState(false);
  const plan = useConsequences(
    bucket,
    async (versioning, signal) => {
      const found = await planFor(bucket, selection, versions, signal);
      const mayLose = versioning === "Suspended" && !versions;
      const losses = mayLose ? lossesAmong(await findNullVersions(bucket, selection, signal), found.objects) : [];
      return {
        ...found,
        losses,
        outcome: consequence(versions ? "Off" : versioning, found.objects.length, losses),
        uploads: abortUploads ? await incompleteUploadsOf(bucket, signal) : [],
      };
    },
    [versions],
  );
  const bulk = useBulk(onChange);
  const objects = plan.data?.objects ?? [];
  const count = formatCount(objects.length, versions ? "version" : "object");
  const uploads = plan.data?.uploads ?? [];
  const uploadCount = formatCount(uploads.length, "incomplete upload");
  const onlyUploads = objects.length === 0 && uploads.length > 0;
  const [only] = selection.length === 1 ? selection : [];

  const submit = async () => {
    await bulk.run(objects.length + uploads.length, async (report, signal) => {
      await deleteAll(bucket, objects, report, signal, versions ? undefined : plan.confirm);
      await abortAll(bucket, uploads, report, signal);
    });
    toast(onlyUploads ? `Aborted ${uploadCount}` : `Deleted ${count}`);
  };
  return (
    <FormDialog
      title={
        only?.key === ""
          ? `Empty ${bucket}?`
          : `Delete ${only ? nameOf(only.key) : formatCount(selection.length, "item")}?`
      }
      submit={onlyUploads ? `Abort ${uploadCount}` : plan.data ? `Delete ${count}` : "Counting…"}
      danger
      disabled={objects.length + uploads.length === 0}
      onSubmit={submit}
    >
      <Loaded of={plan}>
        {({ bytes, complete, losses, outcome }) => (
          <>
            <p>
              This deletes <strong>{count}</strong> ({formatBytes(bytes)}) from {bucket}. {outcome}
            </p>
            <LossNotice losses={losses} />
            {uploads.length > 0 && (
              <p>
                It also aborts <strong>{uploadCount}</strong>, even if a client is still sending parts.
              </p>
            )}
            {!complete && (
              <Notice tone="warn">
                These are the first {OBJECTS_MAX.toLocaleString()}. Repeat this for the rest, or add a lifecycle rule.
              </Notice>
            )}
          </>
        )}
      </Loaded>
      {plan.versioning && plan.versioning !== "Off" && mayDeleteVersions && (
        <Checkbox
          label="Permanently delete all versions"
          value={versions}
          disabled={bulk.running}
          onChange={setVersions}
        />
      )}
      {bulk.meter}
    </FormDialog>
  );
}
