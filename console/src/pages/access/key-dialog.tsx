// Creating an access key, and showing its secret once.
import { useState } from "preact/hooks";
import { createKey, type NewKey, USER_OF_ROOT } from "../../api/access";
import { listBuckets } from "../../api/buckets";
import { currentSession } from "../../api/session";
import { formatCount, formatTime } from "../../lib/format";
import { useLoad } from "../../lib/use-load";
import { Button } from "../../ui/button";
import { closeDialog, Dialog, FormDialog, openDialog } from "../../ui/dialog";
import { CodeField, SelectField, TextField } from "../../ui/fields";
import { Notice } from "../../ui/notice";
import { CopyField } from "../../ui/values";
import { BUCKET_TEMPLATES, checkBucketIsNamed, POLICY_TEMPLATES, withBucket } from "./policy-templates";

const DAY_MS = 86_400_000;
const EXPIRIES = [
  ["", "Never"],
  ...[1, 7, 30, 90, 365].map((days) => [`${days}`, `In ${formatCount(days, "day")}`] as const),
  ["time", "At a chosen time"],
] as const;
const CUSTOM = "custom";
const SCOPES = [
  ["", "All permissions of the user"],
  ...BUCKET_TEMPLATES.map((name) => [name, name] as const),
  [CUSTOM, "A policy that I write"],
] as const;

function expiryOf(choice: string, time: string): string | undefined {
  if (!choice) return undefined;
  const end = choice === "time" ? new Date(time) : new Date(Date.now() + Number(choice) * DAY_MS);
  if (!(end.getTime() > Date.now())) throw new Error("Cannot create the key: choose an expiry in the future.");
  return end.toISOString();
}

function parsePolicy(text: string): object {
  checkBucketIsNamed(text, "key");
  try {
    // null would mean that the key has no policy.
    return JSON.parse(text) ?? {};
  } catch (error) {
    throw new Error(`Cannot create the key: the policy is not valid JSON. ${(error as Error).message}`);
  }
}

export function CreatedDialog({ created, title = "Access key created" }: { created: NewKey; title?: string }) {
  const end = created.expires && formatTime(new Date(created.expires));
  return (
    <Dialog title={title} wide>
      <div class="stack">
        <Notice tone="warn">Copy the secret key now. It cannot be shown again.</Notice>
        {created.maker ? (
          <Notice>
            This key stops working when{" "}
            {currentSession().access_key ? "the key that you signed in with does" : "you sign out"}
            {end && `, at the latest on ${end}`}.
          </Notice>
        ) : (
          end && <p>This key expires on {end}.</p>
        )}
        <CopyField label="Access key" value={created.access_key} />
        <CopyField label="Secret key" value={created.secret_key} />
        <div class="form-actions">
          <Button onClick={closeDialog}>Done</Button>
        </div>
      </div>
    </Dialog>
  );
}

/** The key is for one of `users`, by default the first. */
export function KeyDialog({ users, onCreated }: { users: string[]; onCreated: () => void }) {
  const [user, setUser] = useState(users[0] ?? "");
  const [name, setName] = useState("");
  const [expiry, setExpiry] = useState("");
  const [time, setTime] = useState("");
  const [scope, setScope] = useState("");
  const [bucket, setBucket] = useState("");
  const [written, setWritten] = useState<string>();
  const [template, setTemplate] = useState(BUCKET_TEMPLATES[0] ?? "");
  const buckets = useLoad(listBuckets, []).data; // only suggestions, so an error does not matter
  const filled = withBucket(POLICY_TEMPLATES[template] ?? "", bucket.trim());
  const choose = (chosen: string) => {
    setScope(chosen);
    if (BUCKET_TEMPLATES.includes(chosen)) setTemplate(chosen);
  };
  const submit = async () => {
    // A wildcard or a slash would make the policy mean something else.
    if (scope === template && !/^[\w.-]+$/.test(bucket.trim()))
      throw new Error("Cannot create the key: enter the name of one bucket.");
    const expires = expiryOf(expiry, time);
    const policy = scope ? parsePolicy(scope === CUSTOM ? (written ?? filled) : filled) : undefined;
    const created = await createKey(user, { name: name.trim() || undefined, expires, policy });
    openDialog(<CreatedDialog created={{ expires, ...created }} />);
    onCreated();
  };
  return (
    <FormDialog
      title={`Create a key for ${user === USER_OF_ROOT ? "root" : user}`}
      submit="Create key"
      onSubmit={submit}
    >
      <TextField label="Name" value={name} onChange={setName} hint="Optional. For example, the program that uses it." />
      {users.length > 1 && (
        <SelectField
          label="User"
          options={users.map((one) => [one, one === USER_OF_ROOT ? `Root (${one})` : one])}
          value={user}
          onChange={setUser}
        />
      )}
      <SelectField label="Expires" options={[...EXPIRIES]} value={expiry} onChange={setExpiry} />
      {expiry === "time" && (
        <TextField label="Expiry time" type="datetime-local" required value={time} onChange={setTime} />
      )}
      <SelectField
        label="Policy"
        options={[...SCOPES]}
        value={scope}
        onChange={choose}
        hint={scope && "The key can do only what both this policy and its user may do."}
      />
      {scope === template && (
        <TextField
          label="Bucket"
          required
          value={bucket}
          onChange={setBucket}
          suggestions={buckets?.map((one) => one.name) ?? []}
        />
      )}
      {scope === CUSTOM && <CodeField label="Policy document" value={written ?? filled} onChange={setWritten} />}
      {!scope && user === USER_OF_ROOT && (
        <Notice tone="warn">Without a policy, this key can use every bucket and administer the server.</Notice>
      )}
    </FormDialog>
  );
}
