import { useState } from "preact/hooks";
import { type Directory, getDirectory, isRole, setRecord, teamOf, type User } from "../../api/access";
import { currentSession } from "../../api/session";
import { useGlobalRights } from "../../shell/global-rights";
import { FormDialog } from "../../ui/dialog";
import { CheckboxGroup, TextField } from "../../ui/fields";
import {
  checkUnused,
  findExisting,
  ifChanged,
  inAccountOf,
  NAME_HINT,
  onlyIn,
  policiesFor,
  withTeamHint,
} from "./shared";

/** Creates a user unless `user` is given. */
export function UserDialog({
  user,
  directory,
  onSaved,
}: {
  user?: User;
  directory: Directory;
  onSaved: (name: string) => void;
}) {
  const may = useGlobalRights();
  const [name, setName] = useState(user?.name ?? "");
  const [policies, setPolicies] = useState(user?.policies ?? []);
  const [groups, setGroups] = useState(user?.groups ?? []);
  const [subjects, setSubjects] = useState(user?.subjects?.join(", ") ?? "");
  // The name decides the account, and so what can be chosen.
  const policyOptions = policiesFor(directory, name);
  const groupOptions =
    user && isRole(user)
      ? []
      : inAccountOf(
          directory,
          name,
          directory.groups.map((group) => group.name),
        );
  const takesSubjects = !currentSession().account && !teamOf(directory, name) && !(user && isRole(user));
  const submit = async () => {
    const { users } = await getDirectory();
    const current = user && findExisting(name, users);
    if (!user)
      checkUnused(
        name,
        users.map((one) => one.name),
      );
    const subjectList = subjects
      .split(",")
      .map((one) => one.trim())
      .filter(Boolean);
    await setRecord("user", name, user !== undefined, {
      attach: onlyIn(
        policies.filter((one) => policyOptions.includes(one)),
        user?.policies,
      ),
      detach: onlyIn(user?.policies, policies),
      join: onlyIn(
        groups.filter((one) => groupOptions.includes(one)),
        user?.groups,
      ),
      leave: onlyIn(user?.groups, groups),
      subjects: takesSubjects ? ifChanged(user?.subjects, subjectList, current?.subjects) : undefined,
    });
    onSaved(name);
  };
  return (
    <FormDialog
      title={user ? `Edit ${user.name}` : "Create a user"}
      submit={user ? "Save" : "Create user"}
      onSubmit={submit}
    >
      {!user && (
        <TextField label="Name" required value={name} onChange={setName} hint={withTeamHint(NAME_HINT, directory)} />
      )}
      {may.attachPolicy && (
        <CheckboxGroup label="Policies" options={policyOptions} value={policies} onChange={setPolicies} />
      )}
      {may.addToGroup && may.removeFromGroup && groupOptions.length > 0 && (
        <CheckboxGroup label="Groups" options={groupOptions} value={groups} onChange={setGroups} />
      )}
      {may.createAnyKey && takesSubjects && (
        <TextField
          label="Single sign-on subjects"
          value={subjects}
          onChange={setSubjects}
          hint="Optional. The OpenID Connect subjects that can act as this user, separated by commas. A subject cannot contain a comma."
        />
      )}
    </FormDialog>
  );
}
