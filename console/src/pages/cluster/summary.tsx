// The headline numbers of the cluster, and what needs the operator.

import type { Cluster, Drive, Host } from "../../api/cluster";
import { formatBytes, formatCount } from "../../lib/format";
import { Icon } from "../../ui/icon";
import { Stat } from "../../ui/layout";
import { Notice, TONE_ICONS } from "../../ui/notice";
import { Meter } from "../../ui/values";
import { Advice } from "./advice";
import { STATES, ToleranceStat } from "./redundancy";

export const isOnline = (host: Host, drive: Drive): boolean =>
  host.state === "here" && ["ok", "full", "draining"].includes(drive.state);

export function Summary({ cluster: { hosts, redundancy, warning, actions = [] } }: { cluster: Cluster }) {
  const drives = hosts.flatMap((host) => host.drives);
  const online = hosts.flatMap((host) => host.drives.filter((drive) => isOnline(host, drive)));
  const hostsOnline = hosts.filter((host) => host.state === "here").length;
  const storing = online.filter((drive) => !drive.metadata_only);
  const totalBytes = storing.reduce((sum, drive) => sum + drive.total_bytes, 0);
  const freeBytes = storing.reduce((sum, drive) => sum + drive.free_bytes, 0);
  // Intact data does not make a cluster healthy while some of its hardware is missing.
  const complete = hostsOnline === hosts.length && online.length === drives.length;
  const { text, tone } = STATES[redundancy.state === "ok" && !complete ? "below_target" : redundancy.state];
  const stateOf = (part: "data" | "metadata") => STATES[redundancy[part].state].text.toLowerCase();
  // Without the metadata nothing else can be done, so its step comes first.
  const advice = new Set([redundancy.metadata.next_step, ...actions, redundancy.data.next_step, warning]);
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
        </Stat>
      </div>
      {[...advice].map(
        (line) =>
          line && (
            <Notice key={line} tone={redundancy.state === "unavailable" ? "bad" : "warn"}>
              <Advice text={line} />
            </Notice>
          ),
      )}
    </>
  );
}
