import { mdiAccountGroupOutline, mdiDeleteOutline, mdiPencilOutline, mdiPlus, mdiScriptTextOutline } from "@mdi/js";
import { useState } from "preact/hooks";
import {
  type Directory,
  type Group,
  getDirectory,
  isExternal,
  isRole,
  removeRecord,
  setRecord,
} from "../../api/access";
import { useLoad } from "../../lib/use-load";
import { useGlobalRights } from "../../shell/global-rights";
import { Button } from "../../ui/button";
import { confirmAction, Dialog, FormDialog, openDialog } from "../../ui/dialog";
import { CheckboxGroup, TextField } from "../../ui/fields";
import { Card, Page } from "../../ui/layout";
import { Menu } from "../../ui/menu";
import { NamedList } from "../../ui/named-list";
import { Badge } from "../../ui/notice";
import { Empty, Loaded } from "../../ui/states";
import { Detailed } from "../../ui/table";
import {
  checkUnused,
  findExisting,
  IAM_ONLY,
  InlinePolicies,
  inAccountOf,
  NAME_HINT_TEXT,
  Names,
  onlyIn,
  policiesFor,
  policyNames,
  withTeamHint,
} from "./shared";

const localUsers = (directory: Directory) => directory.users.filter((user) => !isExternal(user) && !isRole(user));

const membersOf = (directory: Directory, group: string) =>
  localUsers(directory)
    .filter((user) => user.groups.includes(group))
    .map((user) => user.name);

/** Membership is stored with each user. Users who were deleted meanwhile are skipped. */
async function changeMembers(group: string, before: string[], after: string[]): Promise<void> {
  for (const { name } of (await getDirectory()).users) {
    if (before.includes(name) !== after.includes(name))
      await setRecord("user", name, true, { [after.includes(name) ? "join" : "leave"]: group });
  }
}

function GroupDialog({ group, directory, onChange }: { group?: Group; directory: Directory; onChange: () => void }) {
  const may = useGlobalRights();
  const before = group ? membersOf(directory, group.name) : [];
  const [exists, setExists] = useState(group !== undefined);
  const [name, setName] = useState(group?.name ?? "");
  const [policies, setPolicies] = useState(group?.policies ?? []);
  const [saved, setSaved] = useState(policies);
  const [members, setMembers] = useState(before);
  // The name decides the account, and so what can be chosen.
  const policyOptions = policiesFor(directory, name);
  const memberOptions = inAccountOf(
    directory,
    name,
    localUsers(directory).map((user) => user.name),
  );
  const submit = async () => {
    const { groups } = await getDirectory();
    if (exists) findExisting(name, groups);
    else
      checkUnused(
        name,
        groups.map((one) => one.name),
      );
    await setRecord("group", name, exists, {
      attach: onlyIn(
        policies.filter((one) => policyOptions.includes(one)),
        saved,
      ),
      detach: onlyIn(saved, policies),
    });
    setSaved(policies);
    setExists(true);
    await changeMembers(name, before, inAccountOf(directory, name, members)).finally(onChange);
  };
  return (
    <FormDialog
      title={exists ? `Edit ${name}` : "Create a group"}
      submit={exists ? "Save" : "Create group"}
      onSubmit={submit}
    >
      {!exists && (
        <TextField
          label="Name"
          required
          value={name}
          onChange={setName}
          hint={withTeamHint(NAME_HINT_TEXT, directory)}
        />
      )}
      {may.attachPolicy && (
        <CheckboxGroup label="Policies" options={policyOptions} value={policies} onChange={setPolicies} />
      )}
      {may.createUser && may.removeFromGroup && memberOptions.length > 0 && (
        <CheckboxGroup label="Members" options={memberOptions} value={members} onChange={setMembers} />
      )}
    </FormDialog>
  );
}

export function GroupsPage() {
  const may = useGlobalRights();
  const load = useLoad(getDirectory, []);
  const edit = (group?: Group) =>
    load.data && openDialog(<GroupDialog group={group} directory={load.data} onChange={load.reload} />);
  const remove = ({ name }: Group) =>
    confirmAction(`Delete ${name}?`, "Only a group without members can be deleted.", "Delete group", () =>
      removeRecord("group", name).then(load.reload),
    );
  const showInline = ({ name, inline = {} }: Group) =>
    openDialog(
      <Dialog title={`Inline policies of ${name}`} wide>
        <div class="stack">
          <p class="muted">{IAM_ONLY}</p>
          <InlinePolicies of={inline} />
        </div>
      </Dialog>,
    );
  const menu = (group: Group) => (
    <Menu
      label={`Actions for ${group.name}`}
      items={[
        may.addToGroup && { label: "Edit", icon: mdiPencilOutline, run: () => edit(group) },
        may.getPolicy &&
          Object.keys(group.inline ?? {}).length > 0 && {
            label: "Show inline policies",
            icon: mdiScriptTextOutline,
            run: () => showInline(group),
          },
        may.removeFromGroup && { label: "Delete", icon: mdiDeleteOutline, danger: true, run: () => remove(group) },
      ]}
    />
  );
  const policies = (group: Group) => (
    <div class="row">
      <Names names={policyNames(group)} />
      {group.disabled && <Badge tone="warn">Disabled</Badge>}
    </div>
  );
  const create = may.addToGroup && load.data && (
    <Button variant="primary" icon={mdiPlus} onClick={() => edit()}>
      Create group
    </Button>
  );
  return (
    <Page title="Groups" actions={create}>
      <Card flush>
        <Loaded of={load}>
          {(directory) => (
            <NamedList
              noun={["group", "groups"]}
              rows={directory.groups}
              empty={
                <Empty icon={mdiAccountGroupOutline} title="No groups yet">
                  A group gives its policies to all of its members.
                </Empty>
              }
              columns={[
                {
                  title: "Name and members",
                  kind: "main",
                  cell: ({ name, identities = [] }) => (
                    <Detailed detail={[...membersOf(directory, name), ...identities].join(", ") || "No members"}>
                      {name}
                    </Detailed>
                  ),
                },
                { title: "Policies", cell: policies },
                { title: "Actions", kind: "control", cell: menu },
              ]}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}
