import { mdiEarth } from "@mdi/js";
import { useState } from "preact/hooks";
import { getSetting, putSetting } from "../../api/s3";
import { asFolder } from "../../lib/keys";
import { readablePolicy } from "../../lib/policy-text";
import { publicResources, withoutPublicResource, withPublicFolder } from "../../lib/public-downloads";
import { useLoad } from "../../lib/use-load";
import { Button } from "../../ui/button";
import { confirmAction, FormDialog, openDialog } from "../../ui/dialog";
import { CodeField, TextField } from "../../ui/fields";
import { Form } from "../../ui/form";
import { Card } from "../../ui/layout";
import { Notice } from "../../ui/notice";
import { Loaded } from "../../ui/states";
import { toast } from "../../ui/toast";
import type { BucketProps } from "../buckets/bucket-state";
import { usePolicyDraft } from "../policy-draft";

function PublicReadDialog({ bucket, onAdd }: { bucket: string; onAdd: (folder: string) => void }) {
  const [typed, setTyped] = useState("");
  const folder = asFolder(typed);
  return (
    <FormDialog title="Allow public downloads" submit="Add to the policy" onSubmit={async () => onAdd(folder)}>
      <TextField label="Folder" value={typed} onChange={setTyped} hint="Leave it empty for the whole bucket." />
      <Notice tone="warn">
        Anyone will be able to download every object in{" "}
        <strong class="verbatim">{folder ? `${bucket}/${folder}` : "the whole bucket"}</strong> without credentials.
      </Notice>
      <p>This takes effect when you save the policy. You can undo it on this page.</p>
    </FormDialog>
  );
}

const patternOf = (resource: string) => resource.replace("arn:aws:s3:::", "");

function PublicDownloads({ policy, onStop }: { policy: string; onStop: ((resource: string) => void) | undefined }) {
  return publicResources(policy).map((resource) => (
    <div key={resource} class="row">
      <span>
        Public downloads from <code class="verbatim">{patternOf(resource)}</code>
      </span>
      {onStop && <Button onClick={() => onStop(resource)}>Stop public downloads</Button>}
    </div>
  ));
}

async function readPolicy(bucket: string, signal?: AbortSignal): Promise<string> {
  return readablePolicy((await getSetting({ bucket }, "policy", signal)) ?? "");
}

function Editor({ bucket, state: { may }, loaded, reload }: BucketProps & { loaded: string }) {
  const draft = usePolicyDraft(loaded, {
    read: () => readPolicy(bucket),
    write: (policy) => putSetting({ bucket }, "policy", policy || undefined),
  });
  const { text, setText, stored } = draft;
  const store = async (policy: string) => {
    await draft.save(policy);
    toast(policy ? "Policy saved" : "Policy deleted");
    reload();
  };
  const addPublicRead = (folder: string) => setText(withPublicFolder(text, bucket, folder));
  const stopPublicRead = (resource: string) =>
    confirmAction(
      `Stop public downloads from ${patternOf(resource)}?`,
      `This removes that grant from the policy at once. Other statements and ACLs still apply.${text === stored ? "" : " Your unsaved changes are discarded."}`,
      "Remove the grant",
      async () => {
        await draft.amend((current) => withoutPublicResource(current, resource));
        toast("Grant removed");
        reload();
      },
    );
  const remove = () =>
    confirmAction(
      "Delete the bucket policy?",
      "Everything that it allows or denies stops applying.",
      "Delete policy",
      () => store(""),
    );
  const actions = (
    <>
      {draft.discardButton}
      {may.setPolicy && (
        <Button icon={mdiEarth} onClick={() => openDialog(<PublicReadDialog bucket={bucket} onAdd={addPublicRead} />)}>
          Allow public downloads
        </Button>
      )}
      {may.deletePolicy && stored && <Button onClick={remove}>Delete policy</Button>}
    </>
  );
  return (
    <Form
      key={draft.formKey}
      submit={may.setPolicy ? draft.submit : undefined}
      disabled={!text.trim() || text === stored}
      actions={actions}
      onSubmit={() => store(text)}
    >
      <PublicDownloads policy={stored} onStop={may.setPolicy ? stopPublicRead : undefined} />
      <CodeField
        label="Policy document"
        value={text}
        onChange={setText}
        disabled={!may.setPolicy}
        hint={text === stored ? (stored ? "" : "The bucket has no policy.") : "Not saved yet."}
      />
      {draft.storedField}
    </Form>
  );
}

export function PolicyCard(props: BucketProps) {
  const policy = useLoad((signal) => readPolicy(props.bucket, signal), []);
  return (
    <Card
      title="Bucket policy"
      description="Grants or denies access to this bucket, in addition to the policies of users."
    >
      {props.state.publicBy === "policy" && (
        <Notice tone="warn">This policy grants access to everyone, including anonymous clients.</Notice>
      )}
      <Loaded of={policy}>{(loaded) => <Editor {...props} loaded={loaded} />}</Loaded>
    </Card>
  );
}
