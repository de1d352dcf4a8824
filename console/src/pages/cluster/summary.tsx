// The headline numbers of the cluster.

import {
  type Capacity,
  type Cluster,
  type Drive,
  driveSize,
  getCapacity,
  type Host,
  hasUnknownDrives,
} from "../../api/cluster";
import type { Health } from "../../api/problems";
import { listUsage } from "../../api/usage";
import { formatBytes, formatCount } from "../../lib/format";
import { useLoad } from "../../lib/use-load";
import { useGlobalRights } from "../../shell/global-rights";
import { Icon } from "../../ui/icon";
import { Stat } from "../../ui/layout";
import { Notice, TONE_ICONS, type Tone } from "../../ui/notice";
import { Meter } from "../../ui/values";
import { heldSpace } from "../buckets/usage";
import { isOnline } from "./conditions";
import { STATES, ToleranceStat } from "./redundancy";
import { Tiers } from "./tiers";

const USAGE_POLL_MS = 60_000;
const CAPACITY_POLL_MS = 15_000;
const HEADLINES: Record<Health, { text: string; tone: Tone }> = {
  ok: { text: "Healthy", tone: "good" },
  warning: { text: "Warning", tone: "warn" },
  unknown: { text: "Unknown", tone: "warn" },
  error: { text: "Degraded", tone: "warn" },
  critical: { text: "Critical", tone: "bad" },
};

/** Usage counts the original bytes, so it can exceed the used space. */
function HeldSpace({ isCompressed }: { isCompressed: boolean }) {
  const held = heldSpace(useLoad(listUsage, [], USAGE_POLL_MS).data ?? []);
  return held.length > 0 ? (
    <span class="hint">
      {held.join(", ")}
      {isCompressed && ", before compression"}
    </span>
  ) : null;
}

/** Adds up a size of the drives for data, in which each file system counts once. */
function sumOnce(hosts: Host[], bytesOf: (drive: Drive) => number): number {
  const drives = hosts.flatMap((host) => host.drives).filter((drive) => !drive.metadata_only);
  return drives.reduce((sum, drive) => sum + bytesOf(drive) / (drive.sharers ?? 1), 0);
}

/** The usable capacity needs the metadata. Without it, the raw space stands in, if all drives report theirs. */
function SpaceStat({ hosts, capacity }: { hosts: Host[]; capacity: Capacity | undefined }) {
  const { dataUsage } = useGlobalRights();
  const drives = hosts.flatMap((host) => host.drives).filter((drive) => !drive.metadata_only);
  const isPartial = hosts.some(hasUnknownDrives) || drives.some((drive) => driveSize(drive) === 0);
  const total = capacity?.usable_bytes ?? sumOnce(hosts, driveSize);
  const totalText = `${isPartial ? "at least " : ""}${formatBytes(total)}`;
  if (!capacity && (isPartial || hosts.some((host) => host.drives.some((drive) => !isOnline(host, drive))))) {
    return (
      <Stat label="Usable space free" value="Unknown">
        {total > 0 && <span class="hint">The raw size of the drives is {totalText}</span>}
      </Stat>
    );
  }
  const saved = capacity?.saved_bytes ?? 0;
  const kind = capacity ? "Usable" : "Raw";
  const used = capacity?.used_bytes ?? total - sumOnce(hosts, (drive) => drive.free_bytes);
  return (
    <Stat label={`${kind} space free`} value={`${isPartial ? "≥ " : ""}${formatBytes(Math.max(0, total - used))}`}>
      <Meter label={`${kind} space used`} value={used} max={total} />
      <span class="hint">
        {formatBytes(used)} of {totalText} used{capacity?.tiers && " on the ordinary drives"}
      </span>
      {saved > 0 && <span class="hint">Compression saves {formatBytes(saved)}</span>}
      {dataUsage && <HeldSpace isCompressed={saved > 0} />}
    </Stat>
  );
}

export function Summary({ cluster: { hosts, redundancy, shared, health = "unknown" } }: { cluster: Cluster }) {
  const drives = hosts.flatMap((host) => host.drives);
  const atLeast = hosts.some(hasUnknownDrives) ? "at least " : "";
  const online = hosts.flatMap((host) => host.drives.filter((drive) => isOnline(host, drive)));
  const hostsOnline = hosts.filter((host) => host.state === "here").length;
  const { text, tone } = HEADLINES[health];
  const stateOf = (part: "data" | "metadata") => STATES[redundancy[part].state].text.toLowerCase();
  const { data, error } = useLoad(getCapacity, [], CAPACITY_POLL_MS);
  const capacity = error === undefined ? data : undefined;
  return (
    <>
      <div class="stats">
        <Stat
          label="Status"
          value={
            <span class={`status ${tone}`} role="status">
              <Icon path={TONE_ICONS[tone]} />
              {text}
            </span>
          }
        >
          <span class="hint">
            {redundancy.state === "ok"
              ? "All data is available"
              : `Data: ${stateOf("data")}, metadata: ${stateOf("metadata")}`}
          </span>
        </Stat>
        <ToleranceStat redundancy={redundancy} />
        <Stat label="Hosts online" value={`${hostsOnline} of ${hosts.length}`}>
          <span class="hint">
            {online.length} of {atLeast}
            {formatCount(drives.length, "drive")} online
          </span>
        </Stat>
        {!data && error === undefined ? (
          <Stat label="Usable space free" value="…" />
        ) : (
          <SpaceStat hosts={hosts} capacity={capacity} />
        )}
      </div>
      {shared && <Notice tone={shared.survives ? "info" : "warn"}>{shared.message}.</Notice>}
      {capacity?.tiers && <Tiers tiers={capacity.tiers} redundancy={redundancy} />}
    </>
  );
}
