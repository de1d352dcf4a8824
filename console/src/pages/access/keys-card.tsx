// Lists of access keys: those of one user, and those of all.
import { mdiCancel, mdiCheck, mdiDeleteOutline, mdiKeyOutline, mdiPlus, mdiScriptTextOutline } from "@mdi/js";
import type { ComponentChildren } from "preact";
import {
  type AccessKey,
  getDirectory,
  isExternal,
  isRole,
  listAllKeys,
  listKeys,
  removeRecord,
  setKeyDisabled,
  USER_OF_ROOT,
} from "../../api/access";
import { currentSession } from "../../api/session";
import { formatTime } from "../../lib/format";
import { prettyJson } from "../../lib/policy-text";
import { type Load, useLoad } from "../../lib/use-load";
import { useGlobalRights } from "../../shell/global-rights";
import { Button } from "../../ui/button";
import { confirmAction, Dialog, openDialog } from "../../ui/dialog";
import { CodeField } from "../../ui/fields";
import { Card, Page } from "../../ui/layout";
import { Menu } from "../../ui/menu";
import { NamedList } from "../../ui/named-list";
import { Badge, ErrorNotice } from "../../ui/notice";
import { Empty, Loaded } from "../../ui/states";
import { toastError } from "../../ui/toast";
import { KeyDialog } from "./key-dialog";
import { userLink } from "./shared";

function Summary({ of: key, showsUser, showsEnd }: { of: AccessKey; showsUser: boolean; showsEnd: boolean }) {
  const end = key.expires ? new Date(key.expires) : undefined;
  const hasExpired = end !== undefined && end.getTime() <= Date.now();
  return (
    <div class="detailed">
      <div class="row">
        {key.name && <span>{key.name}</span>}
        <code>{key.access_key}</code>
        {key.access_key === currentSession().access_key && <Badge tone="info">This session</Badge>}
        {key.policy !== undefined && <Badge tone="info">Limited by a policy</Badge>}
        {hasExpired && <Badge tone="warn">Expired</Badge>}
        {key.disabled && <Badge tone="warn">Disabled</Badge>}
      </div>
      <p class="hint">
        {showsUser && (
          <>
            Belongs to <a href={userLink(key.user)}>{key.user}</a>.{" "}
          </>
        )}
        {end && `${hasExpired ? "Expired" : "Expires"} on ${formatTime(end)}. `}
        {key.maker ? `Ends with ${key.maker}.` : !end && showsEnd && "Does not expire."}
      </p>
      <p class="hint">
        {key.created && `Created on ${formatTime(new Date(key.created))}. `}
        {key.last_used ? `Last used on ${formatTime(new Date(key.last_used))}.` : "No use is recorded."}
      </p>
    </div>
  );
}

interface ListProps {
  keys: Load<AccessKey[]>;
  /** Whose keys they are; undefined for those of several users. */
  user?: string;
  /** The keys come without their options, so one without an expiry may still have one. */
  isBrief?: boolean;
  empty?: ComponentChildren;
}

const NO_KEYS = (
  <Empty icon={mdiKeyOutline} title="No access keys">
    A key lets programs use the S3 API, and signs in to this console.
  </Empty>
);

const warnIfOwn = (accessKey: string) =>
  accessKey === currentSession().access_key ? " You signed in with it, so you will be signed out." : "";

export function KeyList({ keys, user, isBrief, empty = NO_KEYS }: ListProps) {
  const may = useGlobalRights();
  const isOwn = user === currentSession().user;
  const mayRemove = isOwn ? may.removeKey : may.removeAnyKey;
  const mayDisable = may.createAnyKey || (isOwn && may.createKey && may.updateKey);
  const disable = (key: AccessKey) =>
    confirmAction(
      `Disable the key ${key.access_key}?`,
      `Programs, sessions and links that use it stop working until it is enabled again.${warnIfOwn(key.access_key)}`,
      "Disable key",
      () => setKeyDisabled(key, true).then(keys.reload),
    );
  const enable = (key: AccessKey) => setKeyDisabled(key, false).then(keys.reload, toastError);
  const remove = ({ access_key }: AccessKey) =>
    confirmAction(
      `Delete the key ${access_key}?`,
      `Programs, sessions and links that use it stop working.${warnIfOwn(access_key)}`,
      "Delete key",
      () => removeRecord("key", access_key).then(keys.reload),
    );
  const showPolicy = (key: AccessKey) =>
    openDialog(
      <Dialog title={`Policy of ${key.name ?? key.access_key}`} wide>
        <CodeField label="Policy document" value={prettyJson(key.policy)} onChange={() => {}} disabled />
      </Dialog>,
    );
  const menu = (key: AccessKey) => (
    <Menu
      label={`Actions for ${key.access_key}`}
      items={[
        key.policy !== undefined && { label: "Show policy", icon: mdiScriptTextOutline, run: () => showPolicy(key) },
        mayDisable && key.disabled && { label: "Enable", icon: mdiCheck, run: () => enable(key) },
        mayDisable && !key.disabled && { label: "Disable", icon: mdiCancel, run: () => disable(key) },
        mayRemove && { label: "Delete", icon: mdiDeleteOutline, danger: true, run: () => remove(key) },
      ]}
    />
  );
  return (
    <Loaded of={keys}>
      {(list) => (
        <NamedList
          noun={["key", "keys"]}
          // The filter searches `name`.
          rows={list.map((key) => ({ key, name: `${key.name ?? ""} ${key.access_key} ${key.user}` }))}
          empty={empty}
          columns={[
            {
              title: "Access key",
              kind: "main",
              cell: ({ key }) => <Summary of={key} showsUser={user === undefined} showsEnd={!isBrief} />,
            },
            { title: "Actions", kind: "control", cell: ({ key }) => menu(key) },
          ]}
        />
      )}
    </Loaded>
  );
}

const CreateButton = (props: { users: string[]; onCreated: () => void }) => (
  <Button variant="primary" icon={mdiPlus} onClick={() => openDialog(<KeyDialog {...props} />)}>
    Create key
  </Button>
);

export function KeysCard({ user }: { user: string }) {
  const may = useGlobalRights();
  const mayCreate = user === currentSession().user ? may.createKey : may.createAnyKey;
  const keys = useLoad((signal) => listKeys(user, signal), [user]);
  const button = mayCreate && <CreateButton users={[user]} onCreated={keys.reload} />;
  return (
    <Card flush title="Access keys" description={`Keys have at most the permissions of ${user}.`} actions={button}>
      <KeyList keys={keys} user={user} />
    </Card>
  );
}

export function MyKeysPage() {
  return (
    <Page title="My keys">
      <KeysCard user={currentSession().user ?? ""} />
    </Page>
  );
}

export function AllKeysPage() {
  const may = useGlobalRights();
  const keys = useLoad(listAllKeys, []);
  const directory = useLoad(getDirectory, []);
  const local = directory.data?.users.filter((user) => !isExternal(user) && !isRole(user)).map(({ name }) => name);
  const users = local && [...new Set([...(currentSession().root ? [USER_OF_ROOT] : []), ...local])];
  const button = may.createAnyKey && users?.[0] && <CreateButton users={users} onCreated={keys.reload} />;
  return (
    <Page title="Access keys" actions={button}>
      <ErrorNotice error={directory.error} />
      <Card flush>
        <KeyList keys={keys} />
      </Card>
    </Page>
  );
}
