// The state of hosts, drives and data (docs/reference/admin-api.json).
import { type Change, changeQuery } from "./estimate";
import { getJson, postJson } from "./http";
import type { Problems } from "./problems";

export type RedundancyState = "ok" | "below_target" | "unavailable" | "unknown";

/** How many of each can fail; -1: too many have failed. */
export interface Tolerance {
  drives: number;
  hosts: number;
  zones: number;
}

export type Tier = "ordinary" | "fast";

export interface Assessment {
  state: RedundancyState;
  tolerates: Tolerance | null;
  target: Tolerance | null;
  next_step: string | null;
}

export interface Redundancy {
  state: RedundancyState;
  data: Assessment;
  metadata: Assessment;
  /** `data` by tier; only while a class on the fast drives has data. */
  tiers?: Record<Tier, Assessment>;
}

export interface Drive {
  id: string;
  /** Empty if its host has been offline since the responding one started. */
  directory: string;
  state: "ok" | "full" | "fenced" | "missing" | "quarantined" | "draining" | "hanging" | "indexing";
  slow: boolean;
  saturated: boolean;
  fast?: boolean;
  /** Its host stores no shards. */
  metadata_only?: boolean;
  /** Both are 0 if the drive has not reported them. */
  total_bytes: number;
  free_bytes: number;
  /** The last known size, also in that case. */
  size_bytes?: number | null;
  /** The drives for data on its file system, which all repeat its sizes. */
  sharers?: number;
  /** The volumes that use it; known only for the drives of the host that responded. */
  slots?: number;
  /** These five are absent if the drive's host did not report them. */
  damaged_shards?: number;
  io_errors?: number;
  unacknowledged_errors?: number;
  read_microseconds?: number;
  flush_microseconds?: number;
}

export interface Host {
  id: string;
  /** null on a single host. */
  address: string | null;
  state: "here" | "away";
  leads: boolean;
  roles?: ("gateway" | "storage" | "meta")[];
  zone?: string | null;
  rack?: string | null;
  seconds: number;
  /** `seconds` is only a lower bound. */
  never_seen?: boolean;
  trouble: string | null;
  /** The stage of its removal; only "draining" can be cancelled. */
  removal?: "draining" | "stopping" | null;
  drives: Drive[];
}

/** A bad link between two hosts, which are named by address. */
export interface Link {
  a: string;
  b: string;
  state: "down" | "mtu" | "lossy" | "slow";
  /** The host that several bad links share. */
  blamed: string | null;
}

/** Lists only what is bad. */
export interface Network {
  links: Link[];
  hosts: { host: string; state: "slow" | "network" | "metadata_slow" }[];
}

/** For object data, after parity and reserves. */
interface Space {
  usable_bytes: number;
  used_bytes: number;
  /** null if no class can use these drives. */
  profile: string | null;
}

export interface TierCapacity extends Space {
  drives: number;
  online_drives: number;
  size_bytes: number;
  has_classes: boolean;
}

/** Of the ordinary drives. */
export interface Capacity extends Space {
  /** Of all blocks, without parity. */
  stored_bytes: number;
  saved_bytes: number;
  /** Only with fast drives. */
  tiers?: Record<Tier, TierCapacity>;
}

export interface Cluster extends Problems {
  /** The first is the one that responded, unless a gateway did. */
  hosts: Host[];
  gateways?: { id: string; name: string; self: boolean }[] | null;
  data: {
    degraded_blocks: number;
    unreadable_blocks: number;
    repairing_volumes: number;
    seconds_left: number | null;
  } | null;
  write_state: { state: "ok" | "degraded" | "refused"; message: string; profile: string | null };
  /** The file system with the most drives, if any has several. */
  shared?: { message: string; survives: boolean } | null;
  network?: Network;
  redundancy: Redundancy;
}

export interface Scrub {
  running: boolean;
  drives: { directory: string; running: boolean; bytes: number; errors: number }[];
}

export interface Placement {
  bytes: number;
  /** Only if some of its blocks are compressed. */
  compressed_bytes?: number;
  stored_in: "metadata" | "blocks";
  drives_to_lose: number;
  hosts_to_lose: number;
  blocks: number;
  redundancy: Redundancy;
  places: {
    offset: number;
    bytes: number;
    data_shards: number;
    parity_shards: number;
    shards: { host: string | null; directory: string | null; drive: string; good: boolean }[];
  }[];
}

export interface Affected {
  objects: { bucket: string; key: string; version_id: string; bytes: number; state: RedundancyState }[];
  /** A key range that is down was skipped. */
  incomplete?: boolean;
  marker: string | null;
}

/** The cumulative counters of one host. */
export interface Traffic {
  host: string;
  now_ms: number;
  requests: number;
  client_errors: number;
  server_errors: number;
  received_bytes: number;
  sent_bytes: number;
  latency: { bounds_us: number[]; counts: number[] };
}

export const hostName = (host: Host): string => host.address ?? "This host";

export const driveName = (drive: Drive): string => drive.directory || `Drive ${drive.id.slice(0, 8)}`;

/** 0 if it is unknown. */
export const driveSize = (drive: Drive): number => drive.size_bytes ?? drive.total_bytes;

/** A host that starts during an outage may not know the drives of the offline hosts. */
export const hasUnknownDrives = (host: Host): boolean => host.state === "away" && host.drives.length === 0;

interface DriveList {
  drives: Drive[];
  others?: (Drive & { host: string })[];
}

export async function getCluster(signal: AbortSignal): Promise<Cluster> {
  const [cluster, { drives, others = [] }] = await Promise.all([
    getJson<Cluster>("admin/cluster", { signal }),
    getJson<DriveList>("admin/drives", { signal }),
  ]);
  const listed = (host: Host) => others.filter((drive) => drive.host === host.address);
  // Behind a load balancer two hosts may have responded; `drives` are those of the one that `others` leaves out.
  const owner = cluster.hosts.find((host) => host.state === "here" && listed(host).length === 0);
  return {
    ...cluster,
    hosts: cluster.hosts.map((host) => ({ ...host, drives: host === owner ? drives : listed(host) })),
  };
}

export const getCapacity = (signal: AbortSignal) => getJson<Capacity>("admin/capacity", { signal });
export const getScrub = (signal: AbortSignal) => getJson<Scrub>("admin/scrub", { signal });
export const startScrub = () => postJson("admin/scrub");
export const acknowledgeErrors = (id: string) => postJson("admin/drives/acknowledge", undefined, { query: { id } });
export const setDraining = (id: string, on: boolean) =>
  postJson(`admin/drives/${on ? "drain" : "undrain"}`, undefined, { query: { id } });
export const removeHost =
  (address: string): Change =>
  (options) =>
    postJson("admin/hosts/remove", undefined, {
      query: { hosts: address, ...changeQuery(options) },
      signal: options.signal,
    });
export const cancelRemoval = (host: string) => postJson("admin/hosts/cancel-removal", undefined, { query: { host } });
export const getPlacement = (bucket: string, key: string, signal: AbortSignal) =>
  getJson<Placement>("admin/where", { query: { bucket, key }, signal });
export const getAffected = (marker: string | undefined, signal: AbortSignal) =>
  getJson<Affected>("admin/affected", { query: { marker }, signal });

/** Of each host that responded. */
export async function getTraffic(signal: AbortSignal): Promise<Traffic[]> {
  const { others, ...own } = await getJson<Traffic & { others: Traffic[] }>("traffic", { signal });
  return [own, ...others];
}
