import { useState } from "preact/hooks";
import { hasStatus, messageOf } from "../../api/errors";
import { type BucketUsage, getUsage, type Quota, setQuota } from "../../api/usage";
import { formatBytes, formatCount } from "../../lib/format";
import { useConflictCheck } from "../../lib/merge";
import { useGlobalRights } from "../../shell/global-rights";
import { Button } from "../../ui/button";
import { FormDialog, openDialog } from "../../ui/dialog";
import { FieldError, TextField } from "../../ui/fields";
import { Card, Facts } from "../../ui/layout";
import { useSizeField } from "../../ui/size-field";
import { toast } from "../../ui/toast";
import { HOLDERS, QuotaMeter } from "../buckets/usage";

const PENDING = {
  counting: "The existing objects are being counted. This happens once after the upgrade.",
  upgrade_pending: "Available once every host has been upgraded.",
  unavailable: "A key range of this bucket is unavailable.",
};

const SIZE = "Maximum size";

/** The total of an account refuses a size that is too large, or none. */
function throwAtSize(error: unknown): never {
  const message = messageOf(error);
  if (!hasStatus(error, 409) || !message.includes("the account")) throw error;
  throw new FieldError(
    SIZE,
    message.replace(/(\d+) bytes/, (_, bytes) => formatBytes(Number(bytes))),
  );
}

function QuotaDialog({ bucket, quota, onSaved }: { bucket: string; quota: Quota; onSaved: () => void }) {
  const { bytes, objects } = quota;
  const size = useSizeField(SIZE, bytes);
  const [count, setCount] = useState(`${objects ?? ""}`);
  const checkConflicts = useConflictCheck();
  const submit = async () => {
    const typed: Quota = {
      bytes: size.bytes,
      objects: count ? Number(count) : null,
    };
    const current = (await getUsage(bucket))?.quota ?? quota;
    const edited = (["bytes", "objects"] as const).filter((name) => typed[name] !== quota[name]);
    checkConflicts(
      edited
        .filter((name) => current[name] !== quota[name] && current[name] !== typed[name])
        .map((name) => `the limit on ${name} is now ${current[name]?.toLocaleString() ?? "not set"}`),
    );
    await setQuota(bucket, { ...current, ...Object.fromEntries(edited.map((name) => [name, typed[name]])) }).catch(
      throwAtSize,
    );
    toast("Quota saved");
    onSaved();
  };
  return (
    <FormDialog title="Edit quota" submit="Save" onSubmit={submit}>
      {size.field}
      <TextField
        label="Maximum number of objects"
        type="number"
        min={1}
        placeholder="No limit"
        value={count}
        onChange={setCount}
      />
      <p class="hint">
        Writes beyond a limit are refused. Older versions count towards both limits, and incomplete uploads towards the
        size.
      </p>
    </FormDialog>
  );
}

function limit(label: string, used: number, max: number | null, format: (value: number) => string) {
  if (max === null) return <span class="muted">None</span>;
  return (
    <div class="quota-limit">
      {format(used)} of {format(max)}
      <QuotaMeter label={label} fill={used / max} />
    </div>
  );
}

export function QuotaCard({ of, reload }: { of: BucketUsage; reload: () => void }) {
  const { bucket, state, usage, quota } = of;
  const button = useGlobalRights().setQuota && usage && (
    <Button onClick={() => openDialog(<QuotaDialog bucket={bucket} quota={quota} onSaved={reload} />)}>
      Edit quota
    </Button>
  );
  const amount = (count: number, noun: string, bytes: number) => `${formatCount(count, noun)}, ${formatBytes(bytes)}`;
  return (
    <Card title="Usage and quota" description={state !== "ready" && PENDING[state]} actions={button}>
      {usage && (
        <Facts
          facts={[
            ["Current", amount(usage.objects, "object", usage.object_bytes)],
            ["Older versions", amount(usage.noncurrent_versions, "version", usage.noncurrent_bytes)],
            ["Incomplete uploads", amount(usage.uploads, "upload", usage.upload_bytes)],
            ...HOLDERS.flatMap(([field, holder]): [string, string][] => {
              const held = of[field];
              return held ? [[`Held by ${holder}`, amount(held.objects, "object", held.bytes)]] : [];
            }),
            ["Size limit", limit("Size limit", usage.total_bytes, quota.bytes, formatBytes)],
            [
              "Object limit",
              limit("Object limit", usage.total_objects, quota.objects, (count) => count.toLocaleString()),
            ],
          ]}
        />
      )}
    </Card>
  );
}
