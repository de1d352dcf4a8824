// Adding and changing a replication target. Its keys exist only in the state of an open dialog.
import { useState } from "preact/hooks";
import {
  addTarget,
  type Connection,
  limitTarget,
  type ReplicationTarget,
  reconnectTarget,
} from "../../api/replication";
import { Dialog, FormDialog, openDialog } from "../../ui/dialog";
import { Checkbox, CodeField, TextField } from "../../ui/fields";
import { Notice } from "../../ui/notice";
import { PrefixField } from "../../ui/prefix-field";
import { toast } from "../../ui/toast";

const MIB = 2 ** 20;

interface Props {
  target: ReplicationTarget;
  onChange: () => void;
}

function useRate(initial: number | null) {
  const [mib, setMib] = useState(initial === null ? "" : `${initial / MIB}`);
  const field = (
    <TextField
      label="MiB per second"
      hint="For the whole cluster. Leave it empty for no limit."
      type="number"
      min={0}
      step="any"
      value={mib}
      onChange={setMib}
    />
  );
  return { bytesPerSecond: mib === "" ? null : Math.round(Number(mib) * MIB), field };
}

/** `optional` explains what an empty region or CA means. */
function useConnection(url: string, optional: string) {
  const [typed, setTyped] = useState({ access_key: "", secret_key: "", region: "", ca: "" });
  const bind = (name: keyof typeof typed) => ({
    value: typed[name],
    onChange: (value: string) => setTyped((current) => ({ ...current, [name]: value })),
  });
  const usesTls = /^https:/i.test(url);
  const value: Connection = {
    access_key: typed.access_key.trim(),
    secret_key: typed.secret_key,
    region: typed.region.trim() || undefined,
    ca: (usesTls && typed.ca) || undefined,
  };
  const fields = (
    <>
      <div class="columns">
        <TextField label="Access key" required {...bind("access_key")} />
        <TextField label="Secret key" type="password" autocomplete="new-password" required {...bind("secret_key")} />
      </div>
      <TextField label="Region" {...bind("region")} hint={optional} />
      {usesTls && <CodeField label="CA certificates" rows={3} {...bind("ca")} hint={`In PEM format. ${optional}`} />}
    </>
  );
  return { value, fields };
}

function CannotUnlock() {
  return (
    <Dialog title="The target was added">
      <Notice tone="warn">
        Its key may not shorten governance retention or release legal holds, so such changes will not reach the target.
      </Notice>
    </Dialog>
  );
}

export function AddDialog({ bucket, onChange }: { bucket: string; onChange: () => void }) {
  const [typedUrl, setUrl] = useState("");
  const [prefix, setPrefix] = useState("");
  const [storageClass, setStorageClass] = useState("");
  const [deletions, setDeletions] = useState(false);
  const url = typedUrl.trim();
  const connection = useConnection(url, "Optional.");
  const { bytesPerSecond, field: rateField } = useRate(null);
  const submit = async () => {
    // Even a failure can have enabled versioning.
    const target = { url, prefix, deletions, storageClass, bytesPerSecond };
    const outcome = await addTarget(bucket, target, connection.value).finally(onChange);
    if (outcome.cannot_unlock) openDialog(<CannotUnlock />);
  };
  return (
    <FormDialog title="Add a replication target" wide submit="Check and add" onSubmit={submit}>
      <TextField
        label="URL of the target bucket"
        required
        value={typedUrl}
        onChange={setUrl}
        placeholder="https://s3.example.com/bucket"
        hint="The bucket is created if necessary, versioning is enabled on both sides, and existing objects are copied."
      />
      {connection.fields}
      <div class="columns">
        <PrefixField initial={prefix} onChange={setPrefix} />
        <TextField
          label="Storage class"
          value={storageClass}
          onChange={setStorageClass}
          hint="Optional, at the target."
        />
        {rateField}
      </div>
      <Checkbox
        label="Also replicate permanent deletions"
        hint="A version that is deleted here is then lost at the target too. Delete markers are always replicated."
        value={deletions}
        onChange={setDeletions}
      />
    </FormDialog>
  );
}

export function LimitDialog({ target, onChange }: Props) {
  const { bytesPerSecond, field } = useRate(target.bytes_per_second);
  return (
    <FormDialog
      title="Limit the rate"
      submit="Save"
      onSubmit={() => limitTarget(target, bytesPerSecond).then(onChange)}
    >
      {field}
    </FormDialog>
  );
}

export function KeysDialog({ target, onChange }: Props) {
  const connection = useConnection(target.url, "Leave it empty to keep the present setting.");
  const submit = async () => {
    await reconnectTarget(target, connection.value);
    toast("The target has accepted the keys");
    onChange();
  };
  return (
    <FormDialog title="Replace the keys" submit="Check and save" onSubmit={submit}>
      {connection.fields}
    </FormDialog>
  );
}
