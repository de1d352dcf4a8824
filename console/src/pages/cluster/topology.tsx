// Zones, their hosts, and the drives of each.
import { mdiCheck, mdiHarddisk, mdiPower, mdiServerMinus, mdiServerOutline, mdiTrayArrowUp, mdiUndo } from "@mdi/js";
import {
  acknowledgeErrors,
  cancelRemoval,
  type Drive,
  type Host,
  hostName,
  removeHost,
  setDraining,
} from "../../api/cluster";
import { cancelStop, getStops, type PlannedStop } from "../../api/stops";
import { formatBytes, formatCount, formatDuration, formatTime, sentence } from "../../lib/format";
import { useLoad } from "../../lib/use-load";
import { useGlobalRights } from "../../shell/global-rights";
import { confirmAction, openDialog } from "../../ui/dialog";
import { Icon } from "../../ui/icon";
import { Menu } from "../../ui/menu";
import { Badge, type Tone } from "../../ui/notice";
import { toastError } from "../../ui/toast";
import { Meter } from "../../ui/values";
import { ChangeDialog } from "./change-dialog";
import { StopDialog } from "./stop-dialog";
import { isOnline } from "./summary";

const STOPS_POLL_MS = 5000;
const FILL_WARNING = 0.85;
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

const byText = (left: string, right: string) => left.localeCompare(right, "en", { numeric: true });

const formatLatency = (microseconds: number) => `${(microseconds / 1000).toFixed(microseconds < 10_000 ? 2 : 0)} ms`;

function DriveMeasures({ drive }: { drive: Drive }) {
  const facts = [
    drive.damaged_shards && formatCount(drive.damaged_shards, "damaged shard"),
    drive.io_errors && formatCount(drive.io_errors, "I/O error"),
    drive.read_microseconds && `read ${formatLatency(drive.read_microseconds)}`,
    drive.flush_microseconds && `flush ${formatLatency(drive.flush_microseconds)}`,
  ].filter(Boolean);
  return facts.length > 0 ? (
    <p class="hint">
      {facts.map((fact) => (
        <span key={fact}>{fact}</span>
      ))}
    </p>
  ) : null;
}

function DriveRow({ host, drive, reload }: { host: Host; drive: Drive; reload: () => void }) {
  const may = useGlobalRights();
  const online = isOnline(host, drive);
  const [state, tone] = DRIVE_STATES[host.state === "here" ? drive.state : "missing"];
  const usedBytes = drive.total_bytes - drive.free_bytes;
  const drain = () =>
    confirmAction(
      "Drain this drive?",
      `All data on ${drive.directory}${host.address ? ` of ${host.address}` : ""} moves to other drives, so that you can remove it. You can cancel a drain.`,
      "Drain",
      () => setDraining(drive.id, true).then(reload),
    );
  const command =
    drive.state === "draining"
      ? { label: "Cancel the drain", icon: mdiUndo, run: () => setDraining(drive.id, false).then(reload, toastError) }
      : { label: "Drain", icon: mdiTrayArrowUp, run: drain };
  const hasNewErrors = online && Boolean(drive.unacknowledged_errors);
  const acknowledge = () => acknowledgeErrors(drive.id).then(reload, toastError);
  return (
    <li class={`drive ${hasNewErrors ? "warn" : tone}`}>
      <Icon path={mdiHarddisk} />
      <div class="grow">
        <div class="drive-name" title={drive.directory}>
          <bdi>{drive.directory}</bdi>
        </div>
        <Meter
          label={`Fill of ${drive.directory}`}
          value={online ? usedBytes : 0}
          max={drive.total_bytes}
          tone={drive.state === "full" || usedBytes > FILL_WARNING * drive.total_bytes ? "warn" : undefined}
        />
        <p class="hint">
          <span class="status">
            {online && drive.state === "draining" && drive.slots === 0 ? "Drained" : state}
            {hasNewErrors && ", new errors"}
            {online && drive.slow && ", slow"}
            {online && drive.saturated && ", saturated"}
          </span>
          {online && `${formatBytes(usedBytes)} of ${formatBytes(drive.total_bytes)}`}
        </p>
        <DriveMeasures drive={drive} />
      </div>
      <Menu
        label={`Actions for ${drive.directory}`}
        items={[
          may.drain && !host.removal && !drive.metadata_only && command,
          may.scrub && hasNewErrors && { label: "Acknowledge the errors", icon: mdiCheck, run: acknowledge },
        ]}
      />
    </li>
  );
}

interface HostProps {
  host: Host;
  stop: PlannedStop | undefined;
  reload: () => void;
}

function HostMenu({ host: { address, removal }, stop, reload }: HostProps) {
  const may = useGlobalRights();
  if (!address || removal === "stopping") return null;
  const remove = () =>
    openDialog(
      <ChangeDialog
        title={`Remove ${address}?`}
        submit="Remove host"
        danger
        change={removeHost(address)}
        inputs={[]}
        onDone={reload}
      >
        <p>
          Its data moves to the other hosts. Then it stops, and can join again only with empty drives. You can cancel
          until the data has moved.
        </p>
      </ChangeDialog>,
    );
  const command = removal
    ? { label: "Cancel the removal", icon: mdiUndo, run: () => cancelRemoval(address).then(reload, toastError) }
    : { label: "Remove host", icon: mdiServerMinus, danger: true, run: remove };
  const plan = () => openDialog(<StopDialog address={address} mayAnnounce={may.drain} onDone={reload} />);
  const cancel = () => cancelStop(address).then(reload, toastError);
  return (
    <Menu
      label={`Actions for ${address}`}
      items={[
        { label: "Plan a stop", icon: mdiPower, run: plan },
        may.drain && Boolean(stop?.until) && { label: "Cancel the stop", icon: mdiUndo, run: cancel },
        may.drain && command,
      ]}
    />
  );
}

function HostCard({ host, stop, reload }: HostProps) {
  const online = host.state === "here";
  const facts = [
    `${online ? "Online" : "Offline"} for ${formatDuration(host.seconds)}`,
    host.roles?.length === 1 && `${host.roles[0]} role`,
    host.rack && `rack ${host.rack}`,
    host.leads && host.address && "leader",
    stop && (stop.until ? `stop announced until ${formatTime(new Date(stop.until))}` : "waiting to stop"),
  ];
  return (
    <section class={`card host ${online ? "" : "offline"}`} aria-label={hostName(host)}>
      <div class="host-head">
        <Icon path={mdiServerOutline} />
        <div class="grow">
          <div class="row">
            <h3 class="verbatim">{hostName(host)}</h3>
            <Badge tone={!online ? "bad" : host.removal ? "info" : "good"}>
              {host.removal ? "Leaving" : online ? "Online" : "Offline"}
            </Badge>
          </div>
          <p class="hint">{facts.filter(Boolean).join(" · ")}</p>
          {host.trouble && <p class="hint">{sentence(host.trouble)}</p>}
        </div>
        <HostMenu host={host} stop={stop} reload={reload} />
      </div>
      <ul>
        {host.drives.map((drive) => (
          <DriveRow key={drive.id + drive.directory} host={host} drive={drive} reload={reload} />
        ))}
      </ul>
    </section>
  );
}

export function Topology({ hosts, reload }: { hosts: Host[]; reload: () => void }) {
  const stops = useLoad(getStops, [], STOPS_POLL_MS);
  const stopOf = (host: Host) => stops.data?.stops.find((stop) => stop.address === host.address);
  const reloadAll = () => {
    reload();
    stops.reload();
  };
  const sorted = [...hosts].sort((left, right) => byText(hostName(left), hostName(right)));
  const zones = [...new Set(hosts.map((host) => host.zone ?? ""))].sort(byText);
  const cards = (zone: string) => (
    <div class="hosts">
      {sorted
        .filter((host) => (host.zone ?? "") === zone)
        .map((host) => (
          <HostCard key={host.address} host={host} stop={stopOf(host)} reload={reloadAll} />
        ))}
    </div>
  );
  if (!zones.some(Boolean)) return cards("");
  return (
    <div class="zones">
      {zones.map((zone) => (
        <div key={zone} class="zone">
          <p class="muted verbatim">{zone ? `Zone ${zone}` : "No zone"}</p>
          {cards(zone)}
        </div>
      ))}
    </div>
  );
}
