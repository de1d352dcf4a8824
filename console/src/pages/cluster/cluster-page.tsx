import type { ComponentType } from "preact";
import { type Cluster, getCluster } from "../../api/cluster";
import { link, type Route } from "../../lib/router";
import { useLoad } from "../../lib/use-load";
import { useGlobalRights } from "../../shell/global-rights";
import { NotFound } from "../../shell/not-found";
import { ProblemList } from "../../shell/problem-banner";
import { type Crumb, Page, Tabs } from "../../ui/layout";
import { Failed, Loading } from "../../ui/states";
import { BackupCard } from "./backup";
import { DriveTable } from "./drives";
import { HostMap } from "./host-map";
import { RepairCard, ScrubCard } from "./maintenance";
import { LinkGraph, LinkList } from "./network";
import { ProfilesCard } from "./profiles";
import { RangesCard } from "./ranges";
import { RebalanceCard, useRebalance } from "./rebalance";
import { Summary } from "./summary";
import { Topology } from "./topology";
import { RequestChart, TrafficCharts } from "./traffic";

const POLL_MS = 2000;

interface TabProps {
  cluster: Cluster;
  route: Route;
  reload: () => void;
}

function Overview({ cluster }: TabProps) {
  const links = cluster.network?.links ?? [];
  return (
    <>
      <Summary cluster={cluster} />
      <div class="halves">
        <HostMap cluster={cluster} />
        {links.length > 0 ? <LinkGraph hosts={cluster.hosts} links={links} /> : <RequestChart />}
      </div>
    </>
  );
}

function Hosts({ cluster, route, reload }: TabProps) {
  const links = cluster.network?.links ?? [];
  const search = route.query.get("search") ?? "";
  return (
    <>
      {links.length > 0 && (
        <div class="halves">
          <LinkGraph hosts={cluster.hosts} links={links} />
          <LinkList links={links} />
        </div>
      )}
      <Topology key={search} cluster={cluster} search={search} reload={reload} />
    </>
  );
}

const Drives = ({ cluster, reload }: TabProps) => <DriveTable hosts={cluster.hosts} reload={reload} />;

function Maintenance({ cluster }: TabProps) {
  const { inspectData } = useGlobalRights();
  const rebalance = useRebalance();
  return (
    <>
      <div class="halves">
        <RepairCard cluster={cluster} moves={rebalance.status?.state} />
        <RebalanceCard {...rebalance} />
        <ProfilesCard
          isMet={cluster.redundancy.state === "ok"}
          hasFastDrives={cluster.hosts.some((host) => host.drives.some((drive) => drive.fast))}
        />
        {!cluster.gateways?.some((gateway) => gateway.self) && (
          <ScrubCard host={cluster.hosts[0]?.address ?? "this host"} />
        )}
        <BackupCard />
      </div>
      {inspectData && cluster.hosts.length > 1 && <RangesCard />}
    </>
  );
}

const TABS: (Crumb & { Content: ComponentType<TabProps> })[] = [
  { text: "Overview", href: link(["cluster"]), Content: Overview },
  { text: "Hosts", href: link(["cluster", "hosts"]), Content: Hosts },
  { text: "Drives", href: link(["cluster", "drives"]), Content: Drives },
  { text: "Traffic", href: link(["cluster", "traffic"]), Content: TrafficCharts },
  { text: "Maintenance", href: link(["cluster", "maintenance"]), Content: Maintenance },
];

export function ClusterPage({ route }: { route: Route }) {
  const { data: cluster, error, reload } = useLoad(getCluster, [], POLL_MS);
  const tab = TABS.find(({ href }) => href === link(route.path));
  if (!tab) return <NotFound />;
  return (
    <Page title="Cluster">
      <Tabs label="Cluster" tabs={TABS} current={tab.href} />
      {/* The last known state is hidden after an error: it could claim a health that no longer exists. */}
      {error !== undefined && <Failed error={error} retry={reload} />}
      {error === undefined && !cluster && <Loading />}
      {cluster && (
        <div class="stack" hidden={error !== undefined}>
          <ProblemList key={tab.href} of={cluster} open={tab.Content === Overview} />
          <tab.Content cluster={cluster} route={route} reload={reload} />
        </div>
      )}
    </Page>
  );
}
