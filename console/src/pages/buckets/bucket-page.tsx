import { getUsage } from "../../api/usage";
import { link } from "../../lib/router";
import { useLoad } from "../../lib/use-load";
import { type GlobalRights, useGlobalRights } from "../../shell/global-rights";
import { NotFound } from "../../shell/not-found";
import { Page, Tabs } from "../../ui/layout";
import { Badge } from "../../ui/notice";
import { AccessTab } from "../bucket-settings/access-tab";
import { CorsTab } from "../bucket-settings/cors-tab";
import { GeneralTab } from "../bucket-settings/general-tab";
import { LifecycleTab } from "../bucket-settings/lifecycle-tab";
import { NotificationsTab } from "../bucket-settings/notifications-tab";
import { WebsiteTab } from "../bucket-settings/website-tab";
import { BUCKETS_CRUMB, folderLink } from "../links";
import { ObjectBrowser } from "../objects/browser";
import { ReplicationTab } from "../replication/replication-tab";
import { SnapshotsTab } from "../snapshots/snapshots-tab";
import type { BucketProps, BucketState } from "./bucket-state";
import { Marks } from "./marks";
import { quotaFill, usageLine } from "./usage";

const USAGE_POLL_MS = 3000;

function settingsTabs({ may, isForeign }: BucketState, global: GlobalRights, hasQuota: boolean) {
  return [
    { path: "access", text: "Access", Tab: AccessTab, offered: may.getPolicy || may.getBlock },
    { path: "snapshots", text: "Snapshots", Tab: SnapshotsTab, offered: global.listSnapshots && !isForeign },
    { path: "replication", text: "Replication", Tab: ReplicationTab, offered: global.administer },
    { path: "lifecycle", text: "Lifecycle", Tab: LifecycleTab, offered: may.getLifecycle },
    { path: "cors", text: "CORS", Tab: CorsTab, offered: may.getCors },
    { path: "website", text: "Website", Tab: WebsiteTab, offered: may.getWebsite },
    { path: "notifications", text: "Notifications", Tab: NotificationsTab, offered: may.getNotifications },
    {
      path: "settings",
      text: "Settings",
      Tab: GeneralTab,
      offered: hasQuota || may.listUploads || may.getVersioning || may.getLock || may.getTags || may.delete,
    },
  ].filter((tab) => tab.offered);
}

interface Props extends Omit<BucketProps, "usage"> {
  tab: string | undefined;
  query: URLSearchParams;
}

export function BucketPage({ bucket, state, reload, tab, query }: Props) {
  const usage = useLoad(
    async (signal) => (state.isForeign ? null : getUsage(bucket, signal)),
    [state.isForeign],
    USAGE_POLL_MS,
  );
  const reloadAll = () => {
    reload();
    usage.reload();
  };
  const global = useGlobalRights();
  const tabs = settingsTabs(
    state,
    global,
    (global.setQuota && !state.isForeign) || Boolean(usage.data && quotaFill(usage.data) !== undefined),
  );
  const Tab = tabs.find(({ path }) => path === tab)?.Tab;
  if (tab && !Tab) return <NotFound />;
  const href = (path?: string) => (path ? link(["buckets", bucket, path]) : folderLink(bucket));
  return (
    <Page
      title={bucket}
      // The line is reserved while it loads, so that the page does not move.
      subtitle={usage.data === undefined ? "\u00a0" : usage.data ? usageLine(usage.data) : undefined}
      crumbs={[BUCKETS_CRUMB]}
      badges={
        <>
          <Marks account={state.account} public_by={state.publicBy} versioned={state.versioning === "Enabled"} />
          {state.lock && <Badge tone="info">Object lock</Badge>}
        </>
      }
    >
      <Tabs
        label="Bucket"
        current={href(tab)}
        tabs={[{ text: "Objects", href: href() }, ...tabs.map(({ path, text }) => ({ text, href: href(path) }))]}
      />
      {Tab ? (
        <Tab bucket={bucket} state={state} usage={usage.data ?? undefined} reload={reloadAll} />
      ) : (
        <ObjectBrowser bucket={bucket} query={query} versioning={state.versioning} />
      )}
    </Page>
  );
}
