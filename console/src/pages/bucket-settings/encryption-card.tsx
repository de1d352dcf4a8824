import { useState } from "preact/hooks";
import {
  type BucketEncryption,
  describeEncryption,
  getBucketEncryption,
  setBucketEncryption,
} from "../../api/encryption";
import { useRights } from "../../api/permissions";
import { isSame, useConflictCheck } from "../../lib/merge";
import { useLoad } from "../../lib/use-load";
import { Button } from "../../ui/button";
import { FormDialog, openDialog } from "../../ui/dialog";
import { Checkbox, SelectField, TextField } from "../../ui/fields";
import { Card } from "../../ui/layout";
import { ErrorNotice } from "../../ui/notice";

const ALGORITHMS: (readonly [BucketEncryption["algorithm"], string])[] = [
  ["", "None"],
  ["AES256", "SSE-S3: the default key"],
  ["aws:kms", "SSE-KMS: a named key"],
];

function describe(encryption: BucketEncryption): string {
  const byDefault = encryption.algorithm
    ? `New objects are encrypted by ${describeEncryption(encryption)}.`
    : "Off. New objects are encrypted only if the client requests it.";
  return encryption.blocksCustomerKeys ? `${byDefault} Uploads with SSE-C are rejected.` : byDefault;
}

function EncryptionDialog({ bucket, saved, reload }: { bucket: string; saved: BucketEncryption; reload: () => void }) {
  const [draft, setDraft] = useState(saved);
  const checkConflicts = useConflictCheck();
  const submit = async () => {
    const current = await getBucketEncryption(bucket);
    if (!isSame(current, saved) && !isSame(current, draft)) {
      reload();
      checkConflicts([`the default encryption is now ${describeEncryption(current)}`]);
    }
    await setBucketEncryption(bucket, draft);
    reload();
  };
  return (
    <FormDialog title="Default encryption" submit="Save" onSubmit={submit}>
      <SelectField
        label="Encryption of new objects"
        options={ALGORITHMS}
        value={draft.algorithm}
        onChange={(algorithm) => setDraft({ ...draft, algorithm })}
        hint="Existing objects are not changed."
      />
      {draft.algorithm === "aws:kms" && (
        <TextField
          label="Key name"
          value={draft.keyId}
          onChange={(keyId) => setDraft({ ...draft, keyId })}
          hint="An administrator creates keys. Leave it empty for the default key."
        />
      )}
      <Checkbox
        label="Reject uploads with customer-provided keys (SSE-C)"
        value={draft.blocksCustomerKeys}
        onChange={(blocksCustomerKeys) => setDraft({ ...draft, blocksCustomerKeys })}
      />
    </FormDialog>
  );
}

function LoadedCard({ bucket, mayEdit }: { bucket: string; mayEdit: boolean }) {
  const { data, error, reload } = useLoad((signal) => getBucketEncryption(bucket, signal), [bucket]);
  const button = mayEdit && data && (
    <Button onClick={() => openDialog(<EncryptionDialog bucket={bucket} saved={data} reload={reload} />)}>
      Edit default encryption
    </Button>
  );
  return (
    <Card title="Default encryption" description={data ? describe(data) : ""} actions={button}>
      {error !== undefined && <ErrorNotice error={error} />}
    </Card>
  );
}

export function EncryptionCard({ bucket }: { bucket: string }) {
  const may = useRights(
    { get: "s3:GetEncryptionConfiguration", set: "s3:PutEncryptionConfiguration" },
    { bucket },
  ).data;
  return may?.get ? <LoadedCard bucket={bucket} mayEdit={may.set} /> : null;
}
