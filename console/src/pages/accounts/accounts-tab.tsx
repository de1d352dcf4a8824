// The operator's list of accounts.
import { mdiDomain, mdiPlus } from "@mdi/js";
import { type Account, getAccount, listAccounts } from "../../api/accounts";
import { messageOf } from "../../api/errors";
import { Semaphore } from "../../lib/concurrency";
import { formatBytes, formatCount } from "../../lib/format";
import { link } from "../../lib/router";
import { useLoad } from "../../lib/use-load";
import { Button } from "../../ui/button";
import { openDialog } from "../../ui/dialog";
import { EntryLink } from "../../ui/entry-link";
import { Card } from "../../ui/layout";
import { NamedList } from "../../ui/named-list";
import { Badge } from "../../ui/notice";
import { Empty, Loaded } from "../../ui/states";
import { AccountDialog } from "./account-dialog";
import { USE_UNKNOWN, useMayManageAccounts } from "./account-page";

/** The server adds up an account's buckets for each request, so only the visible rows ask, and a few at a time. */
const measuring = new Semaphore(3);

function Summary({ account }: { account: Account }) {
  const { name, block_public, ceiling } = account;
  const { data, error } = useLoad((signal) => measuring.run(() => getAccount(name, signal)), [account]);
  const use = data?.use;
  const parts = use && [
    `${use.buckets.toLocaleString()} of ${formatCount(data.buckets ?? 0, "bucket")}`,
    `${formatBytes(use.bytes)} stored`,
    data.quota !== null && `${formatBytes(use.assigned_bytes)} assigned`,
  ];
  const pending = error !== undefined ? messageOf(error) : data ? USE_UNKNOWN : "\u00a0";
  return (
    <div class="detailed">
      <div class="row">
        <EntryLink href={link(["accounts"], { name })} icon={mdiDomain} name={name} accent />
        {block_public && <Badge tone="info">Public access blocked</Badge>}
        {ceiling && <Badge tone="info">Ceiling</Badge>}
      </div>
      <p class="hint">{parts ? parts.filter(Boolean).join(" · ") : pending}</p>
    </div>
  );
}

export function AccountsTab() {
  const accounts = useLoad(listAccounts, []);
  const add = useMayManageAccounts() && (
    <Button variant="primary" icon={mdiPlus} onClick={() => openDialog(<AccountDialog onChange={accounts.reload} />)}>
      Add account
    </Button>
  );
  return (
    <Card
      flush
      title="Teams"
      description="Each account has its own users, policies and buckets, within limits that you set."
      actions={add}
    >
      <Loaded of={accounts}>
        {(rows) => (
          <NamedList
            noun={["account", "accounts"]}
            rows={rows}
            empty={
              <Empty icon={mdiDomain} title="No accounts yet">
                You need them only if several teams share this store.
              </Empty>
            }
            columns={[
              { title: "Name and use", kind: "main", cell: (account) => <Summary account={account} /> },
              { title: "Number", optional: true, cell: ({ number }) => <code>{number}</code> },
              {
                title: "Quota",
                kind: "number",
                cell: ({ quota }) => (quota === null ? <span class="muted">None</span> : formatBytes(quota)),
              },
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}
