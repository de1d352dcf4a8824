// Capacity and tolerance of the ordinary and the fast drives.
import type { Assessment, Redundancy, RedundancyState, Tier, TierCapacity } from "../../api/cluster";
import { formatBytes, formatCount } from "../../lib/format";
import { Card } from "../../ui/layout";
import { Meter } from "../../ui/values";
import { StateBadge } from "./redundancy";

const TITLES: Record<Tier, string> = { ordinary: "Ordinary drives", fast: "Fast drives" };

function describeTolerance({ tolerates }: Assessment): string {
  if (!tolerates) return "It is unknown what their data tolerates.";
  const { drives, hosts } = tolerates;
  if (drives <= 0) return drives < 0 ? "Some of their data is unavailable." : "Their data tolerates no failure.";
  const orHosts = hosts > 0 ? ` or ${formatCount(hosts, "host")}` : "";
  return `Their data tolerates the loss of ${formatCount(drives, "drive")}${orHosts}.`;
}

function describeSpace({ profile, used_bytes, usable_bytes, has_classes }: TierCapacity): string {
  if (profile) return `${formatBytes(used_bytes)} of ${formatBytes(usable_bytes)} used with the profile ${profile}.`;
  return has_classes ? "They are too few for their storage classes." : "No storage class uses them.";
}

/** Its data may be safe on the other tier, or there may be none, but a tier without its drives is not healthy. */
function stateOf(of: TierCapacity, data: Assessment | undefined): RedundancyState | undefined {
  const lacksDrives = of.has_classes && (!of.profile || of.online_drives === 0);
  return lacksDrives && (data?.state ?? "ok") === "ok" ? "below_target" : data?.state;
}

function TierCard({ tier, of, data }: { tier: Tier; of: TierCapacity; data: Assessment | undefined }) {
  const state = stateOf(of, data);
  return (
    <Card
      title={TITLES[tier]}
      description={`${of.online_drives} of ${formatCount(of.drives, "drive")} online, ${formatBytes(of.size_bytes)} in all`}
      actions={state && <StateBadge state={state} />}
    >
      <div class="stack">
        {of.profile && <Meter label={`Space used on the ${tier} drives`} value={of.used_bytes} max={of.usable_bytes} />}
        <p>
          {describeSpace(of)} {data && describeTolerance(data)}
        </p>
      </div>
    </Card>
  );
}

export const Tiers = ({ tiers, redundancy }: { tiers: Record<Tier, TierCapacity>; redundancy: Redundancy }) => (
  <div class="halves">
    <TierCard tier="ordinary" of={tiers.ordinary} data={redundancy.tiers?.ordinary ?? redundancy.data} />
    <TierCard tier="fast" of={tiers.fast} data={redundancy.tiers?.fast} />
  </div>
);
