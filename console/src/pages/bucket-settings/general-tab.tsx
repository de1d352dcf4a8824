import { useState } from "preact/hooks";
import { deleteBucket, setVersioning, type Versioning } from "../../api/buckets";
import { useRights } from "../../api/permissions";
import { navigate } from "../../lib/router";
import { useAction } from "../../lib/use-action";
import { useGlobalRights } from "../../shell/global-rights";
import { Button } from "../../ui/button";
import { FormDialog, openDialog } from "../../ui/dialog";
import { TextField } from "../../ui/fields";
import { Card } from "../../ui/layout";
import { ErrorNotice } from "../../ui/notice";
import { toast } from "../../ui/toast";
import type { BucketProps } from "../buckets/bucket-state";
import { LimitsCard } from "../limits-card";
import { BUCKETS_CRUMB } from "../links";
import { DeleteDialog } from "../objects/delete-dialog";
import { keyIn } from "../objects/use-listing";
import { TagsCard } from "../tags-card";
import { EncryptionCard } from "./encryption-card";
import { LockCard } from "./lock-card";
import { QuotaCard } from "./quota-card";
import { UploadsCard } from "./uploads-card";

const VERSIONING_TEXTS: Record<Versioning, string> = {
  Off: "Off. Overwritten and deleted objects cannot be restored.",
  Enabled: "Enabled. Overwritten and deleted objects are kept as older versions.",
  Suspended: "Suspended. Existing versions are kept, but new writes replace each other.",
};

function VersioningCard({ bucket, state: { versioning = "Off", may, lock }, reload }: BucketProps) {
  const action = useAction();
  const next = versioning === "Enabled" ? "Suspended" : "Enabled";
  const button = may.setVersioning && !lock && (
    <Button busy={action.busy} onClick={() => action.run(() => setVersioning(bucket, next).then(reload))}>
      {next === "Enabled" ? "Enable versioning" : "Suspend versioning"}
    </Button>
  );
  return (
    <Card
      title="Versioning"
      description={`${VERSIONING_TEXTS[versioning]}${lock ? " Object lock requires it." : ""}`}
      actions={button}
    >
      {action.error !== undefined && <ErrorNotice error={action.error} />}
    </Card>
  );
}

function DeleteBucketDialog({ bucket }: { bucket: string }) {
  const [typed, setTyped] = useState("");
  const submit = async () => {
    await deleteBucket(bucket);
    toast(`Deleted ${bucket}`);
    navigate(BUCKETS_CRUMB.href);
  };
  return (
    <FormDialog
      title={`Delete ${bucket}?`}
      submit="Delete bucket"
      danger
      disabled={typed.trim() !== bucket}
      onSubmit={submit}
    >
      <p>The bucket's policy and settings are deleted with it.</p>
      <TextField label="Type the name of the bucket to confirm" value={typed} onChange={setTyped} />
    </FormDialog>
  );
}

function EmptyBucketCard({ bucket, state, reload }: BucketProps) {
  const may = useRights(
    { delete: "s3:DeleteObject", deleteVersions: "s3:DeleteObjectVersion", abort: "s3:AbortMultipartUpload" },
    { bucket, key: keyIn("") },
  ).data;
  if (!may?.delete) return null;
  const abortUploads = may.abort && state.may.listUploads;
  const dialog = (
    <DeleteDialog
      bucket={bucket}
      selection={[{ kind: "folder", key: "", bytes: 0 }]}
      mayDeleteVersions={may.deleteVersions && state.may.listVersions}
      abortUploads={abortUploads}
      onChange={reload}
    />
  );
  return (
    <Card
      title="Empty this bucket"
      description={`Deletes all objects${abortUploads ? " and incomplete uploads," : ""} and keeps the settings.`}
      actions={<Button onClick={() => openDialog(dialog)}>Empty bucket</Button>}
    />
  );
}

export function GeneralTab(props: BucketProps) {
  const { bucket, state } = props;
  const may = useGlobalRights();
  const remove = (
    <Button variant="danger" onClick={() => openDialog(<DeleteBucketDialog bucket={bucket} />)}>
      Delete bucket
    </Button>
  );
  return (
    <div class="stack">
      {props.usage && <QuotaCard of={props.usage} reload={props.reload} />}
      {may.getQuota && !state.isForeign && <LimitsCard kind="bucket" name={bucket} />}
      {state.may.listUploads && <UploadsCard {...props} />}
      {state.may.getVersioning && <VersioningCard {...props} />}
      {state.may.getLock && <LockCard {...props} />}
      <EncryptionCard bucket={bucket} />
      {state.may.getTags && <TagsCard target={{ bucket }} mayEdit={state.may.setTags} />}
      {state.may.list && <EmptyBucketCard {...props} />}
      {state.may.delete && (
        <Card
          title="Delete this bucket"
          description="It must be empty, including older versions and delete markers."
          actions={remove}
        />
      )}
    </div>
  );
}
