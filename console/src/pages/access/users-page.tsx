import { mdiAccountOutline, mdiPlus } from "@mdi/js";
import { getDirectory, isRole } from "../../api/access";
import { navigate, type Route } from "../../lib/router";
import { useLoad } from "../../lib/use-load";
import { useGlobalRights } from "../../shell/global-rights";
import { NotFound } from "../../shell/not-found";
import { Button } from "../../ui/button";
import { openDialog } from "../../ui/dialog";
import { EntryLink } from "../../ui/entry-link";
import { Card, Page } from "../../ui/layout";
import { NamedList } from "../../ui/named-list";
import { Badge } from "../../ui/notice";
import { Empty, Loaded } from "../../ui/states";
import { Names, policyNames, userLink } from "./shared";
import { UserDialog } from "./user-dialog";
import { UserPage, UserStatus } from "./user-page";

export function UsersPage({ route }: { route: Route }) {
  const may = useGlobalRights();
  const name = route.query.get("name");
  const load = useLoad(getDirectory, [name]);
  const directory = load.data;
  if (name && directory) {
    const user = directory.users.find((one) => one.name === name);
    return user ? <UserPage user={user} directory={directory} reload={load.reload} /> : <NotFound />;
  }
  const create = may.createUser && directory && (
    <Button
      variant="primary"
      icon={mdiPlus}
      onClick={() =>
        openDialog(<UserDialog directory={directory} onSaved={(created) => navigate(userLink(created))} />)
      }
    >
      Create user
    </Button>
  );
  return (
    <Page title={name ?? "Users"} actions={create}>
      <Card flush>
        <Loaded of={load}>
          {({ users, keys }) => (
            <NamedList
              noun={["user", "users"]}
              rows={users}
              empty={
                <Empty icon={mdiAccountOutline} title="No users yet">
                  Give each person and program a user, so that nobody needs the root credentials.
                </Empty>
              }
              columns={[
                {
                  title: "Name",
                  kind: "main",
                  cell: (user) => (
                    <div class="row marked">
                      <EntryLink href={userLink(user.name)} icon={mdiAccountOutline} name={user.name} />
                      {isRole(user) && <Badge tone="info">Role</Badge>}
                    </div>
                  ),
                },
                { title: "Policies", optional: true, cell: (user) => <Names names={policyNames(user)} /> },
                { title: "Groups", optional: true, cell: (user) => <Names names={user.groups} /> },
                { title: "Keys", kind: "number", cell: (user) => keys.filter((key) => key.user === user.name).length },
                { title: "Status", cell: (user) => <UserStatus user={user} /> },
              ]}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}
