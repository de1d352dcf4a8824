// The editor of one policy.

import { mdiDeleteOutline } from "@mdi/js";
import { useState } from "preact/hooks";
import { BUILT_IN_POLICIES, getDirectory, getPolicy, removeRecord, setPolicy } from "../../api/access";
import { hasStatus } from "../../api/errors";
import { currentSession } from "../../api/session";
import { readablePolicy } from "../../lib/policy-text";
import { link, navigate } from "../../lib/router";
import { useLoad } from "../../lib/use-load";
import { useGlobalRights } from "../../shell/global-rights";
import { Button } from "../../ui/button";
import { confirmAction } from "../../ui/dialog";
import { CodeField, SelectField, TextField } from "../../ui/fields";
import { Form } from "../../ui/form";
import { Card, Page } from "../../ui/layout";
import { Badge } from "../../ui/notice";
import { Loaded } from "../../ui/states";
import { toast } from "../../ui/toast";
import { useUnsaved } from "../../ui/use-unsaved";
import { usePolicyDraft } from "../policy-draft";
import { CLUSTER_TEMPLATE, checkBucketIsNamed, POLICY_TEMPLATES } from "./policy-templates";
import { checkUnused, NAME_HINT_TEXT, policyLink, withTeamHint } from "./shared";

const POLICIES = { text: "Policies", href: link(["policies"]) };
const TEMPLATE_OPTIONS = Object.keys(POLICY_TEMPLATES).map((name) => [name, name] as const);
const EDITOR_ROWS = 22;

/** Its warnings stay until they are dismissed, also on the next page. */
async function storePolicy(name: string, text: string): Promise<void> {
  const warnings = await setPolicy(name, text);
  if (warnings.length > 0) toast(`Warning: ${warnings.join(". Warning: ")}.`, "bad");
}

export function NewPolicyPage() {
  const [name, setName] = useState("");
  const [template, setTemplate] = useState(TEMPLATE_OPTIONS[0]?.[0] ?? "");
  const [text, setText] = useState(POLICY_TEMPLATES[template] ?? "");
  const directory = useLoad(getDirectory, []).data; // only for a hint, so an error does not matter
  useUnsaved(text !== POLICY_TEMPLATES[template]);
  const choose = (chosen: string) => {
    setTemplate(chosen);
    setText(POLICY_TEMPLATES[chosen] ?? "");
  };
  const submit = async () => {
    checkBucketIsNamed(text, "policy");
    checkUnused(name, (await getDirectory()).policies);
    await storePolicy(name, text);
    toast("Policy created");
    navigate(policyLink(name), { force: true });
  };
  return (
    <Page title="Create a policy" crumbs={[POLICIES]}>
      <Card>
        <Form submit="Create policy" onSubmit={submit}>
          <div class="columns">
            <TextField
              label="Name"
              required
              value={name}
              onChange={setName}
              hint={withTeamHint(NAME_HINT_TEXT, directory)}
            />
            <SelectField
              label="Template"
              options={TEMPLATE_OPTIONS.filter(([one]) => one !== CLUSTER_TEMPLATE || !currentSession().account)}
              value={template}
              onChange={choose}
              hint="Choosing one replaces the document."
            />
          </div>
          <CodeField label="Policy document" rows={EDITOR_ROWS} value={text} onChange={setText} />
        </Form>
      </Card>
    </Page>
  );
}

function Editor({ name, loaded, mayEdit }: { name: string; loaded: string; mayEdit: boolean }) {
  const draft = usePolicyDraft(loaded, {
    read: () => getPolicy(name).then(readablePolicy, (error) => (hasStatus(error, 404) ? "" : Promise.reject(error))),
    write: (text) => storePolicy(name, text),
  });
  return (
    <Form
      key={draft.formKey}
      submit={mayEdit ? draft.submit : undefined}
      actions={draft.discardButton}
      onSubmit={() => draft.save(draft.text).then(() => toast("Policy saved"))}
    >
      <CodeField
        label="Policy document"
        rows={EDITOR_ROWS}
        value={draft.text}
        onChange={draft.setText}
        disabled={!mayEdit}
      />
      {draft.storedField}
    </Form>
  );
}

export function PolicyPage({ name }: { name: string }) {
  const may = useGlobalRights();
  const policy = useLoad((signal) => getPolicy(name, signal), [name]);
  const builtIn = BUILT_IN_POLICIES.includes(name);
  const remove = () =>
    confirmAction(
      `Delete ${name}?`,
      "Only a policy that no user or group has can be deleted.",
      "Delete policy",
      async () => {
        await removeRecord("policy", name);
        toast(`Deleted ${name}`);
        navigate(POLICIES.href, { force: true });
      },
    );
  const actions = may.deletePolicy && !builtIn && policy.data && (
    <Button icon={mdiDeleteOutline} onClick={remove}>
      Delete
    </Button>
  );
  return (
    <Page title={name} crumbs={[POLICIES]} badges={builtIn && <Badge tone="info">Built in</Badge>} actions={actions}>
      <Card>
        <Loaded of={policy}>
          {(text) => (
            <Editor key={name} name={name} loaded={readablePolicy(text)} mayEdit={may.createPolicy && !builtIn} />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}
