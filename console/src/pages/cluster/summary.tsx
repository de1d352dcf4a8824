// The headline numbers of the cluster, and what needs the operator.

import type { Cluster, Drive, Host } from "../../api/cluster";
import type { Health } from "../../api/problems";
import { listUsage } from "../../api/usage";
import { formatBytes, formatCount } from "../../lib/format";
import { useLoad } from "../../lib/use-load";
import { useGlobalRights } from "../../shell/global-rights";
import { ProblemList } from "../../shell/problem-banner";
import { Icon } from "../../ui/icon";
import { Stat } from "../../ui/layout";
import { TONE_ICONS, type Tone } from "../../ui/notice";
import { Meter } from "../../ui/values";
import { heldSpace } from "../buckets/usage";
import { STATES, ToleranceStat } from "./redundancy";

const USAGE_POLL_MS = 60_000;
const HEADLINES: Record<Health, { text: string; tone: Tone }> = {
  ok: { text: "Healthy", tone: "good" },
  warning: { text: "Warning", tone: "warn" },
  unknown: { text: "Unknown", tone: "warn" },
  error: { text: "Degraded", tone: "warn" },
  critical: { text: "Critical", tone: "bad" },
};

export const isOnline = (host: Host, drive: Drive): boolean =>
  host.state === "here" && ["ok", "full", "draining"].includes(drive.state);

function HeldSpace() {
  const held = heldSpace(useLoad(listUsage, [], USAGE_POLL_MS).data ?? []);
  return held.length > 0 ? <span class="hint">{held.join(", ")}, before redundancy</span> : null;
}

export function Summary({ cluster: { hosts, redundancy, health = "unknown", problems = [] } }: { cluster: Cluster }) {
  const { dataUsage } = useGlobalRights();
  const drives = hosts.flatMap((host) => host.drives);
  const online = hosts.flatMap((host) => host.drives.filter((drive) => isOnline(host, drive)));
  const hostsOnline = hosts.filter((host) => host.state === "here").length;
  const storing = online.filter((drive) => !drive.metadata_only);
  const totalBytes = storing.reduce((sum, drive) => sum + drive.total_bytes, 0);
  const freeBytes = storing.reduce((sum, drive) => sum + drive.free_bytes, 0);
  const { text, tone } = HEADLINES[health];
  const stateOf = (part: "data" | "metadata") => STATES[redundancy[part].state].text.toLowerCase();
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
            {online.length} of {formatCount(drives.length, "drive")} online
          </span>
        </Stat>
        <Stat label="Raw space free" value={formatBytes(freeBytes)}>
          <Meter label="Raw space used" value={totalBytes - freeBytes} max={totalBytes} />
          <span class="hint">
            {formatBytes(totalBytes - freeBytes)} of {formatBytes(totalBytes)} used
          </span>
          {dataUsage && <HeldSpace />}
        </Stat>
      </div>
      <ProblemList of={{ health, problems }} open />
    </>
  );
}
