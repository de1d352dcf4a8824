// Adding an account with its administrator, and editing its settings.
import { useState } from "preact/hooks";
import { createKey, setRecord } from "../../api/access";
import { type Account, type AccountSettings, DEFAULT_ACCOUNT, getAccount, setAccount } from "../../api/accounts";
import { ApiError, messageOf } from "../../api/errors";
import { isSame, useConflictCheck } from "../../lib/merge";
import { prettyJson } from "../../lib/policy-text";
import { FormDialog, openDialog } from "../../ui/dialog";
import { Checkbox, CodeField, FieldError, TextField } from "../../ui/fields";
import { useSizeField } from "../../ui/size-field";
import { toast } from "../../ui/toast";
import { CreatedDialog } from "../access/key-dialog";

const MIB = 1024 ** 2;
const BUCKETS_DEFAULT = 100;
const NAME = "Name";
const BANDWIDTH = "Bandwidth in MiB per second";
const NAME_RULE = "2 to 32 lower-case letters, digits and hyphens, starting with a letter";
const LABELS: Record<keyof AccountSettings, string> = {
  quota: "Total quota",
  buckets: "Maximum number of buckets",
  limits: "Requests per second",
  block_public: "Block public access",
  ceiling: "Ceiling policy",
  kms_keys: "Encryption keys",
  targets: "Notification targets",
};
const SETTINGS = Object.keys(LABELS) as (keyof AccountSettings)[];

function namesIn(text: string): string[] | null {
  const names = text
    .split(",")
    .map((name) => name.trim())
    .filter(Boolean);
  return names.length > 0 ? names : null;
}

function parseCeiling(text: string): object | null {
  if (!text.trim()) return null;
  let policy: object | null;
  try {
    policy = JSON.parse(text);
  } catch (error) {
    throw new FieldError(LABELS.ceiling, `This is not valid JSON. ${(error as Error).message}`);
  }
  // null would remove the ceiling.
  return policy ?? {};
}

/** The server reports both in one message, so they are checked here. */
function parseLimits(requests: string, bandwidth: string): AccountSettings["limits"] {
  const bytes = Math.round(Number(bandwidth) * MIB);
  if (requests && Number(requests) > 1_000_000) throw new FieldError(LABELS.limits, "Enter at most 1,000,000.");
  if (bandwidth && (bytes < MIB / 16 || bytes > MIB ** 2))
    throw new FieldError(BANDWIDTH, "Enter 0.0625 to 1,048,576, which is 64 KiB to 1 TiB.");
  if (!requests && !bandwidth) return null;
  return { requests: requests ? Number(requests) : undefined, bytes: bandwidth ? bytes : undefined };
}

/** The server names a setting as its API does. */
function throwAtField(error: unknown): never {
  if (!(error instanceof ApiError)) throw error;
  const [, setting, problem = ""] = /^invalid (\w+): (.*)/s.exec(error.message) ?? [];
  const field = SETTINGS.find((one) => one === setting);
  if (field) throw new FieldError(LABELS[field], problem.replace(/^expected (.*)/, "Enter $1."));
  if (/^account '.*' already exists/.test(error.message))
    throw new FieldError(NAME, "An account has this name; choose another.");
  if (error.message.startsWith("cannot create the account: the ")) throw new FieldError(NAME, error.message);
  throw error;
}

function useSettings(account: Account | undefined) {
  const quota = useSizeField(LABELS.quota, account?.quota ?? null, "The quotas of its buckets can add up to this.");
  const [buckets, setBuckets] = useState(`${account?.buckets ?? BUCKETS_DEFAULT}`);
  const [requests, setRequests] = useState(`${account?.limits?.requests ?? ""}`);
  const [bandwidth, setBandwidth] = useState(account?.limits?.bytes ? `${account.limits.bytes / MIB}` : "");
  const [blocks, setBlocks] = useState(Boolean(account?.block_public));
  const [keys, setKeys] = useState(account?.kms_keys?.join(", ") ?? "");
  const [targets, setTargets] = useState(account?.targets?.join(", ") ?? "");
  const [ceiling, setCeiling] = useState(account?.ceiling ? prettyJson(account.ceiling) : "");
  const read = (): AccountSettings => ({
    quota: quota.bytes,
    buckets: Number(buckets),
    limits: parseLimits(requests, bandwidth),
    block_public: blocks || null,
    ceiling: parseCeiling(ceiling),
    kms_keys: namesIn(keys),
    targets: namesIn(targets),
  });
  const rate = { type: "number", placeholder: "No limit", hint: "On each host." } as const;
  const fields = (
    <>
      {quota.field}
      <TextField
        label={LABELS.buckets}
        type="number"
        min={1}
        required
        value={buckets}
        onChange={setBuckets}
        hint="A new bucket gets the total divided by this number as its quota. The team can change that."
      />
      <div class="columns">
        <TextField label={LABELS.limits} {...rate} min={1} value={requests} onChange={setRequests} />
        <TextField label={BANDWIDTH} {...rate} min={0} step="any" value={bandwidth} onChange={setBandwidth} />
      </div>
      <Checkbox
        label={LABELS.block_public}
        hint="The team cannot open a bucket or an object to everyone."
        value={blocks}
        onChange={setBlocks}
      />
      <div class="columns">
        <TextField
          label={LABELS.kms_keys}
          value={keys}
          onChange={setKeys}
          hint="The named keys that it may use, separated by commas."
        />
        <TextField
          label={LABELS.targets}
          value={targets}
          onChange={setTargets}
          hint="The targets that it may use, separated by commas."
        />
      </div>
      <CodeField
        label={LABELS.ceiling}
        rows={5}
        value={ceiling}
        onChange={setCeiling}
        hint="Optional. No user or role of the account can do more than this allows."
      />
    </>
  );
  return { read, fields };
}

async function addAdministrator(account: string): Promise<void> {
  const user = `${account}/admin`;
  try {
    await setRecord("user", user, false, { attach: "aws:AdministratorAccess" });
    openDialog(<CreatedDialog title={`First key of ${user}`} created={await createKey(user, {})} />);
  } catch (error) {
    throw new Error(`The account exists, but ${user} has no key yet. ${messageOf(error)}`);
  }
}

/** Adds an account unless `account` is given. */
export function AccountDialog({ account, onChange }: { account?: Account; onChange: () => void }) {
  const [name, setName] = useState(account?.name ?? "");
  // After a failure, submitting again continues with the administrator.
  const [isAdded, setAdded] = useState(false);
  const settings = useSettings(account);
  const checkConflicts = useConflictCheck();
  const add = async () => {
    if (!/^[a-z][a-z0-9-]{1,31}$/.test(name)) throw new FieldError(NAME, `Enter ${NAME_RULE}.`);
    if (name === DEFAULT_ACCOUNT) throw new FieldError(NAME, "This is the name of your own account; choose another.");
    await setAccount(name, isAdded, settings.read()).catch(throwAtField);
    setAdded(true);
    onChange();
    await addAdministrator(name);
  };
  const save = async (before: Account) => {
    const typed = settings.read();
    const current = await getAccount(name);
    const edited = SETTINGS.filter((one) => !isSame(typed[one], before[one]));
    checkConflicts(
      edited
        .filter((one) => !isSame(current[one], before[one]) && !isSame(current[one], typed[one]))
        .map((one) => `“${LABELS[one]}” is now ${current[one] === null ? "not set" : JSON.stringify(current[one])}`),
    );
    await setAccount(name, true, Object.fromEntries(edited.map((one) => [one, typed[one]]))).catch(throwAtField);
    toast("Account saved");
    onChange();
  };
  return (
    <FormDialog
      wide
      title={account ? `Edit ${name}` : "Add an account"}
      submit={account ? "Save" : isAdded ? "Try again" : "Add account"}
      onSubmit={() => (account ? save(account) : add())}
    >
      {!account && (
        <TextField
          label={NAME}
          required
          disabled={isAdded}
          value={name}
          onChange={setName}
          hint={`${NAME_RULE}. The account gets the user ${name || "NAME"}/admin, with a first key.`}
        />
      )}
      {settings.fields}
    </FormDialog>
  );
}
