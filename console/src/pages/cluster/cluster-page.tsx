import { getCluster } from "../../api/cluster";
import { useLoad } from "../../lib/use-load";
import { useGlobalRights } from "../../shell/global-rights";
import { Page } from "../../ui/layout";
import { Failed, Loading } from "../../ui/states";
import { BackupCard } from "./backup";
import { RepairCard, ScrubCard } from "./maintenance";
import { ProfilesCard } from "./profiles";
import { RangesCard } from "./ranges";
import { RebalanceCard } from "./rebalance";
import { Summary } from "./summary";
import { Topology } from "./topology";
import { TrafficCharts } from "./traffic";

const POLL_MS = 2000;

export function ClusterPage() {
  const { data: cluster, error, reload } = useLoad(getCluster, [], POLL_MS);
  const { inspectData } = useGlobalRights();
  return (
    <Page title="Cluster">
      {/* The last known state is hidden after an error: it could claim a health that no longer exists. */}
      {error !== undefined && <Failed error={error} retry={reload} />}
      {error === undefined && !cluster && <Loading />}
      {cluster && (
        <div class="stack" hidden={error !== undefined}>
          <Summary cluster={cluster} />
          <div class="section-head">
            <h2>Hosts and drives</h2>
          </div>
          <Topology hosts={cluster.hosts} reload={reload} />
          <TrafficCharts cluster={cluster} />
          <div class="section-head">
            <h2>Maintenance</h2>
          </div>
          <div class="halves">
            <RebalanceCard />
            <ProfilesCard />
            <RepairCard cluster={cluster} />
            {!cluster.gateways?.some((gateway) => gateway.self) && (
              <ScrubCard host={cluster.hosts[0]?.address ?? "this host"} />
            )}
            <BackupCard />
          </div>
          {inspectData && cluster.hosts.length > 1 && <RangesCard />}
        </div>
      )}
    </Page>
  );
}
