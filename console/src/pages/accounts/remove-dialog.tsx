// The server removes only an empty account. This deletes its users, groups and policies first, but never a bucket.
import { useState } from "preact/hooks";
import { getDirectory, removeRecord, teamOf } from "../../api/access";
import { getAccount, removeAccount } from "../../api/accounts";
import { formatCount } from "../../lib/format";
import { link, navigate } from "../../lib/router";
import { useLoad } from "../../lib/use-load";
import { FormDialog } from "../../ui/dialog";
import { TextField } from "../../ui/fields";
import { Notice } from "../../ui/notice";
import { Loaded } from "../../ui/states";
import { toast } from "../../ui/toast";

/** The records are in the order in which they can be deleted. */
async function findContents(account: string, signal?: AbortSignal) {
  const [{ use }, directory] = await Promise.all([getAccount(account, signal), getDirectory(signal)]);
  const own = (names: string[]) => names.filter((name) => teamOf(directory, name) === account);
  const obstacle = !use
    ? "Cannot remove the account now: its buckets cannot be counted; try again later."
    : use.buckets > 0 &&
      `Cannot remove the account: it has ${formatCount(use.buckets, "bucket")}; delete its buckets first.`;
  const records = {
    user: own(directory.users.map(({ name }) => name)),
    group: own(directory.groups.map(({ name }) => name)),
    policy: own(directory.policies),
  };
  return { obstacle, records };
}

export function RemoveDialog({ name }: { name: string }) {
  const contents = useLoad((signal) => findContents(name, signal), [name]);
  const [typed, setTyped] = useState("");
  const remove = async () => {
    const { obstacle, records } = await findContents(name);
    if (obstacle) throw new Error(obstacle);
    for (const kind of ["user", "group", "policy"] as const) {
      for (const record of records[kind]) await removeRecord(kind, record);
    }
    await removeAccount(name);
    toast(`Removed ${name}`);
    navigate(link(["accounts"]));
  };
  return (
    <FormDialog
      title={`Remove ${name}?`}
      submit="Remove account"
      danger
      disabled={typed.trim() !== name}
      onSubmit={remove}
    >
      <Loaded of={contents}>
        {({ obstacle, records: { user, group, policy } }) =>
          obstacle ? (
            <Notice tone="warn">{obstacle}</Notice>
          ) : (
            <>
              <p>
                This also deletes {formatCount(user.length, "user or role", "users and roles")} with their keys,{" "}
                {formatCount(group.length, "group")} and {formatCount(policy.length, "policy", "policies")}. It cannot
                be undone.
              </p>
              <TextField label="Type the name of the account to confirm" value={typed} onChange={setTyped} />
            </>
          )
        }
      </Loaded>
    </FormDialog>
  );
}
