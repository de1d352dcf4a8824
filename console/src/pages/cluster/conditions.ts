// How the states of hosts, drives and links are worded, and which of them come first.
import { type Drive, type Host, hostName, type Link, type Network } from "../../api/cluster";
import type { Tone } from "../../ui/notice";

export interface Condition {
  text: string;
  tone: Tone;
}

export const URGENCY: Record<Tone, number> = { bad: 0, warn: 1, info: 2, good: 3 };

export const LINK_STATES: Record<Link["state"], Condition> = {
  down: { text: "Down", tone: "bad" },
  mtu: { text: "Drops large packets", tone: "bad" },
  lossy: { text: "Loses packets", tone: "warn" },
  slow: { text: "Slow", tone: "warn" },
};
const HOST_STATES = { slow: "Slow", network: "Bad network", metadata_slow: "Slow metadata drive" };
const DRIVE_STATES: Record<Drive["state"], [string, Tone]> = {
  ok: ["Online", "good"],
  full: ["Full", "warn"],
  draining: ["Draining", "info"],
  hanging: ["Not responding", "bad"],
  indexing: ["Rebuilding its index", "warn"],
  fenced: ["Fenced", "bad"],
  missing: ["Offline", "bad"],
  quarantined: ["Quarantined", "bad"],
};

export const byText = new Intl.Collator("en", { numeric: true }).compare;

export const formatLatency = (microseconds: number) =>
  `${(microseconds / 1000).toFixed(microseconds < 10_000 ? 2 : 0)} ms`;

export const isOnline = (host: Host, drive: Drive): boolean =>
  host.state === "here" && ["ok", "full", "draining"].includes(drive.state);

export function driveCondition(host: Host, drive: Drive): Condition {
  const [state, tone] = DRIVE_STATES[host.state === "here" ? drive.state : "missing"];
  if (!isOnline(host, drive)) return { text: state, tone };
  const words = [
    drive.state === "draining" && drive.slots === 0 ? "Drained" : state,
    drive.unacknowledged_errors && "new errors",
    drive.slow && "slow",
    drive.saturated && "saturated",
  ];
  return { text: words.filter(Boolean).join(", "), tone: drive.unacknowledged_errors || drive.slow ? "warn" : tone };
}

export function hostCondition(host: Host, network: Network | undefined): Condition {
  const fault = network?.hosts.find((one) => one.host === host.address);
  const hasBadLink = network?.links.some(({ a, b, blamed }) => (blamed ? [blamed] : [a, b]).includes(hostName(host)));
  const tone = host.state === "here" ? "warn" : "bad";
  if (host.removal) return { text: "Leaving", tone: host.state === "here" ? "info" : "bad" };
  if (fault) return { text: HOST_STATES[fault.state], tone };
  if (hasBadLink) return { text: "Bad link", tone };
  if (host.state !== "here") return { text: "Offline", tone };
  const hasBadDrive = host.drives.some((drive) => URGENCY[driveCondition(host, drive).tone] <= URGENCY.warn);
  return hasBadDrive ? { text: "Drive problem", tone } : { text: "Online", tone: "good" };
}

/** By name, with those that need attention first. */
export function sortHosts(hosts: Host[], network: Network | undefined): (Condition & { host: Host })[] {
  return hosts
    .map((host) => ({ host, ...hostCondition(host, network) }))
    .sort(
      (left, right) => URGENCY[left.tone] - URGENCY[right.tone] || byText(hostName(left.host), hostName(right.host)),
    );
}
