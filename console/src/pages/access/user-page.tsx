import {
  mdiAccountCancelOutline,
  mdiAccountCheckOutline,
  mdiDeleteOutline,
  mdiPencilOutline,
  mdiShieldSearch,
} from "@mdi/js";
import { type Directory, isExternal, isRole, removeRecord, setRecord, teamOf, type User } from "../../api/access";
import { currentSession } from "../../api/session";
import { prettyJson } from "../../lib/policy-text";
import { link, navigate } from "../../lib/router";
import { useGlobalRights } from "../../shell/global-rights";
import { Button, LinkButton } from "../../ui/button";
import { confirmAction, openDialog } from "../../ui/dialog";
import { Card, Facts, Page } from "../../ui/layout";
import { Menu } from "../../ui/menu";
import { Badge } from "../../ui/notice";
import { toast, toastError } from "../../ui/toast";
import { LimitsCard } from "../limits-card";
import { KeysCard } from "./keys-card";
import { IAM_ONLY, InlinePolicies, Names, policyNames } from "./shared";
import { UserDialog } from "./user-dialog";

interface Props {
  user: User;
  directory: Directory;
  reload: () => void;
}

export const UserStatus = ({ user }: { user: User }) =>
  user.disabled ? <Badge tone="bad">Disabled</Badge> : <Badge tone="good">Enabled</Badge>;

function Actions({ user, directory, reload }: Props) {
  const may = useGlobalRights();
  const { name } = user;
  const mayChangeGroups = may.addToGroup && may.removeFromGroup && directory.groups.length > 0;
  const setDisabled = (disabled: boolean) => setRecord("user", name, true, { disabled: `${disabled}` }).then(reload);
  const disable = () =>
    confirmAction(
      `Disable ${name}?`,
      "The user's keys, sessions and links stop working until the user is enabled again.",
      "Disable",
      () => setDisabled(true),
    );
  const remove = () =>
    confirmAction(
      `Delete ${name}?`,
      isRole(user)
        ? "The role's sessions stop working. Objects stay."
        : "The user's access keys are deleted too. Objects stay.",
      isRole(user) ? "Delete role" : "Delete user",
      async () => {
        await removeRecord("user", name);
        toast(`Deleted ${name}`);
        navigate(link(["users"]));
        reload();
      },
    );
  return (
    <>
      {may.getPolicy && (
        <LinkButton icon={mdiShieldSearch} href={link(["check"], { user: name })}>
          Check access
        </LinkButton>
      )}
      {may.createUser && !isExternal(user) && (may.attachPolicy || mayChangeGroups || may.createAnyKey) && (
        <Button
          icon={mdiPencilOutline}
          onClick={() => openDialog(<UserDialog user={user} directory={directory} onSaved={reload} />)}
        >
          Edit
        </Button>
      )}
      <Menu
        label="More actions"
        items={[
          may.createUser &&
            may.enableUser &&
            user.disabled && {
              label: "Enable",
              icon: mdiAccountCheckOutline,
              run: () => setDisabled(false).catch(toastError),
            },
          may.createUser &&
            may.disableUser &&
            !user.disabled && { label: "Disable", icon: mdiAccountCancelOutline, run: disable },
          may.deleteUser && { label: "Delete", icon: mdiDeleteOutline, danger: true, run: remove },
        ]}
      />
    </>
  );
}

export function UserPage(props: Props) {
  const { user, directory } = props;
  const inherited = directory.groups.filter(({ name }) => user.groups.includes(name)).flatMap(policyNames);
  const takesSubjects = !currentSession().account && !teamOf(directory, user.name) && !isRole(user);
  const readsPolicies = useGlobalRights().getPolicy;
  return (
    <Page
      title={user.name}
      crumbs={[{ text: "Users", href: link(["users"]) }]}
      badges={
        <>
          {isRole(user) && <Badge tone="info">Role</Badge>}
          <UserStatus user={user} />
        </>
      }
      actions={<Actions {...props} />}
    >
      <Card title="Permissions">
        <Facts
          facts={[
            ["Policies", <Names key="own" names={policyNames(user)} />],
            !isRole(user) && ["Groups", <Names key="groups" names={user.groups} />],
            inherited.length > 0 && ["Policies from groups", <Names key="inherited" names={[...new Set(inherited)]} />],
            takesSubjects && ["Single sign-on subjects", <Names key="subjects" names={user.subjects ?? []} />],
          ]}
        />
      </Card>
      {readsPolicies && isRole(user) && (
        <Card title="Trust policy" description={`Who can assume this role. ${IAM_ONLY}`}>
          <pre>{prettyJson(user.trust)}</pre>
        </Card>
      )}
      {readsPolicies && Object.keys(user.inline ?? {}).length > 0 && (
        <Card title="Inline policies" description={IAM_ONLY}>
          <InlinePolicies of={user.inline ?? {}} />
        </Card>
      )}
      {!isRole(user) && <KeysCard user={user.name} />}
      <LimitsCard kind="user" name={user.name} />
    </Page>
  );
}
