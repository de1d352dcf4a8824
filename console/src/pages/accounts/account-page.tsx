// One account: what it uses, and the limits that the operator has set.
import { mdiDeleteOutline, mdiPencilOutline } from "@mdi/js";
import { type AccountWithUse, getAccount } from "../../api/accounts";
import { formatBytes } from "../../lib/format";
import { prettyJson } from "../../lib/policy-text";
import { link } from "../../lib/router";
import { useLoad } from "../../lib/use-load";
import { useGlobalRights } from "../../shell/global-rights";
import { Button, LinkButton } from "../../ui/button";
import { openDialog } from "../../ui/dialog";
import { Card, Facts, Page, Stat } from "../../ui/layout";
import { Notice } from "../../ui/notice";
import { Loaded } from "../../ui/states";
import { Names } from "../access/shared";
import { QuotaMeter } from "../buckets/usage";
import { AccountDialog } from "./account-dialog";
import { RemoveDialog } from "./remove-dialog";

export const USE_UNKNOWN = "The use is unknown, because the size of a bucket cannot be read now.";

export function useMayManageAccounts(): boolean {
  const { administer, createUser, readOnly } = useGlobalRights();
  return administer && createUser && !readOnly;
}

function Use({ account: { use, quota, buckets } }: { account: AccountWithUse }) {
  if (!use) return <Notice tone="warn">{USE_UNKNOWN}</Notice>;
  const share = (label: string, used: number, max: number | null, format: (value: number) => string) => (
    <Stat label={label} value={max === null ? format(used) : `${format(used)} of ${format(max)}`}>
      {max !== null && <QuotaMeter label={label} fill={used / max} />}
    </Stat>
  );
  return (
    <>
      <div class="stats">
        {share("Stored", use.bytes, quota, formatBytes)}
        {quota !== null && share("Assigned", use.assigned_bytes, quota, formatBytes)}
        {share("Buckets", use.buckets, buckets, (count) => count.toLocaleString())}
      </div>
      {quota !== null && (
        <p class="muted">
          The quotas of the buckets, and what their snapshots can keep, are assigned from the total. To make room, lower
          the quota in a bucket's settings, or delete snapshots.
        </p>
      )}
    </>
  );
}

function Details({ account, description }: { account: AccountWithUse; description?: string }) {
  const { number, quota, limits, block_public, ceiling, kms_keys, targets } = account;
  const unlimited = <span class="muted">Unlimited</span>;
  return (
    <>
      <Use account={account} />
      <Card title="Settings" description={description}>
        <Facts
          facts={[
            ["Number", <code key="number">{number}</code>],
            ["Total quota", quota === null ? unlimited : formatBytes(quota)],
            ["Requests", limits?.requests ? `${limits.requests.toLocaleString()} per second on each host` : unlimited],
            ["Bandwidth", limits?.bytes ? `${formatBytes(limits.bytes)} per second on each host` : unlimited],
            ["Public access", block_public ? "Blocked" : "The team decides"],
            ["Encryption keys", <Names key="keys" names={kms_keys ?? []} />],
            ["Notification targets", <Names key="targets" names={targets ?? []} />],
          ]}
        />
      </Card>
      {ceiling && (
        <Card title="Ceiling policy" description="No user or role of the account can do more than this allows.">
          <pre>{prettyJson(ceiling)}</pre>
        </Card>
      )}
    </>
  );
}

export function OwnAccount({ name }: { name: string }) {
  const load = useLoad((signal) => getAccount(name, signal), [name]);
  return (
    <Loaded of={load}>
      {(account) => <Details account={account} description="Only the operator can change them." />}
    </Loaded>
  );
}

export function AccountPage({ name }: { name: string }) {
  const load = useLoad((signal) => getAccount(name, signal), [name]);
  const mayManage = useMayManageAccounts();
  const actions = load.data && (
    <>
      <LinkButton href={link(["accounts", "bill"], { account: name, by: "bucket" })}>Bill</LinkButton>
      {mayManage && (
        <>
          <Button
            icon={mdiPencilOutline}
            onClick={() => openDialog(<AccountDialog account={load.data} onChange={load.reload} />)}
          >
            Edit
          </Button>
          <Button icon={mdiDeleteOutline} onClick={() => openDialog(<RemoveDialog name={name} />)}>
            Remove
          </Button>
        </>
      )}
    </>
  );
  return (
    <Page title={name} crumbs={[{ text: "Accounts", href: link(["accounts"]) }]} actions={actions}>
      <Loaded of={load}>{(account) => <Details account={account} />}</Loaded>
    </Page>
  );
}
