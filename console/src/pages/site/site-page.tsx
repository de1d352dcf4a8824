// The pair of sites. Roles are changed only with commands, which work without the other site and wait for the result.
import { mdiHomeSwitchOutline } from "@mdi/js";
import { findFailingSiteTargets } from "../../api/replication";
import { getSite, type PairedSite, type SiteRole } from "../../api/site";
import { formatBytes, formatCount, formatDuration, formatTimeExact, sentence } from "../../lib/format";
import { link } from "../../lib/router";
import { useLoad } from "../../lib/use-load";
import { Card, Facts, Page } from "../../ui/layout";
import { Badge, Notice } from "../../ui/notice";
import { Empty, Loaded } from "../../ui/states";
import { FailureTable, UpTo } from "../replication/status";

const POLL_MS = 3000;
const FAILURES_POLL_MS = 15_000;

const ROLES: Record<SiteRole, string> = {
  primary: "Primary",
  standby: "Standby",
  switching: "Switching to standby",
  leaving: "Leaving the pair",
};

const SWITCH = "shale admin site switch";
const COMMANDS: Record<SiteRole, [purpose: string, command: string, effect: string][]> = {
  primary: [
    ["Planned switch", SWITCH, "Run it on this site. Writes stop until the standby has everything; nothing is lost."],
    ["If this site is lost", "shale admin site promote", "Run it on the standby. It shows what may be lost."],
  ],
  standby: [
    ["Planned switch", SWITCH, "Run it on the primary. Writes stop until this site has everything; nothing is lost."],
    [
      "Forced promotion",
      "shale admin site promote",
      "Run it on this site if the primary is lost. It shows what may be lost, and proceeds only with --accept-loss.",
    ],
  ],
  switching: [
    ["Wait for the switch", SWITCH, "Run it on this site."],
    ["Cancel the switch", "shale admin site cancel", "Run it on this site, which then accepts writes again."],
  ],
  leaving: [["Wait for the end of the pair", "shale admin site remove", "Run it on both sites."]],
};

const exact = (time: string) => formatTimeExact(new Date(time));

function Problems({ site: { problems, problem_count, replicated_up_to } }: { site: PairedSite }) {
  return (
    <>
      {replicated_up_to === null && (
        <Notice tone="warn">
          The standby is not known to be complete: any object, user or setting may be missing.
        </Notice>
      )}
      {problems.map((problem) => (
        <Notice key={problem} tone="bad">
          {sentence(problem)}
        </Notice>
      ))}
      {problem_count > problems.length && (
        <Notice tone="bad">{formatCount(problem_count - problems.length, "more problem")} not listed.</Notice>
      )}
    </>
  );
}

function backlogLine({ backlog: { versions, bytes }, replicated_up_to }: PairedSite): string {
  const amount = `${formatCount(versions, "version")}, ${formatBytes(bytes)}`;
  if (replicated_up_to === null) return versions > 0 ? `At least ${amount}` : "Unknown";
  return `${versions > 0 ? amount : "None"} at the last contact`;
}

function StatusCard({ site }: { site: PairedSite }) {
  const { peer, lag_seconds, backlog, unsent_by_standby } = site;
  const { newest, needs_everything = false, set_aside = [], waiting_for } = site.recovery_points ?? {};
  const upTo = (
    <>
      <UpTo time={site.replicated_up_to} />
      {lag_seconds !== null && ` (${formatDuration(lag_seconds)} ago)`}
    </>
  );
  const peerRole = peer.role && `, as ${(ROLES[peer.role] ?? peer.role).toLowerCase()} in epoch ${peer.epoch}`;
  return (
    <Card title="Status" description="The standby has every change that was acknowledged before “Replicated up to”.">
      <Facts
        facts={[
          ["Role", `${ROLES[site.role]} in epoch ${site.epoch}${site.since ? `, since ${exact(site.since)}` : ""}`],
          ["Peer", peer.url],
          ["Last contact", peer.last_contact ? `${exact(peer.last_contact)}${peerRole ?? ""}` : "None yet"],
          ["Replicated up to", upTo],
          !!newest && ["Newest recovery point", `${exact(newest.time)}${newest.exact ? "" : " (inexact)"}`],
          needs_everything && ["Promotion", "Needs --everything, because there is no point to return to yet"],
          !!waiting_for && ["The next point waits for", waiting_for],
          set_aside.length > 0 && ["Set aside", set_aside.map(({ name }) => name).join(", ")],
          ["Buckets", site.buckets.toLocaleString()],
          ["Backlog", backlogLine(site)],
          backlog.failed > 0 && ["Failed", formatCount(backlog.failed, "version")],
          unsent_by_standby > 0 && ["Yet to be sent by the standby", formatCount(unsent_by_standby, "version")],
        ]}
      />
    </Card>
  );
}

function FailuresCard() {
  const load = useLoad(findFailingSiteTargets, [], FAILURES_POLL_MS);
  if (load.data?.length === 0) return null;
  return (
    <Card
      title="Failed versions"
      description="The first ones that this site could not send. The other site lists its own."
    >
      <Loaded of={load}>
        {(targets) =>
          targets.map(({ bucket, backlog, failures }) => (
            <div key={bucket} class="stack">
              <p>
                <a href={link(["buckets", bucket, "replication"])}>{bucket}</a>:{" "}
                {formatCount(backlog.failed, "version")}
              </p>
              <FailureTable failures={failures} />
            </div>
          ))
        }
      </Loaded>
    </Card>
  );
}

function ReplacedCard({ site: { replaced_settings, replaced_count } }: { site: PairedSite }) {
  const unlisted = replaced_count - replaced_settings.length;
  return (
    <Card
      title="Taken from the primary"
      description="This site took the users and settings of a promoted primary. Repeat there the changes that it has missed."
    >
      <p class="verbatim">{replaced_settings.map(sentence).join("\n")}</p>
      {unlisted > 0 && <p class="muted">The log has {unlisted.toLocaleString()} more.</p>}
    </Card>
  );
}

function CommandsCard({ role }: { role: SiteRole }) {
  const describe = (command: string, effect: string) => (
    <>
      <code>{command}</code>
      <p class="hint">{effect}</p>
    </>
  );
  return (
    <Card title="Changing roles" description="The console does not switch or promote sites.">
      <Facts facts={COMMANDS[role].map(([purpose, command, effect]) => [purpose, describe(command, effect)])} />
    </Card>
  );
}

function Pair({ site }: { site: PairedSite }) {
  return (
    <>
      <Problems site={site} />
      {(!site.settled || site.handing_over) && <Notice>The change of role has not finished.</Notice>}
      <StatusCard site={site} />
      {(site.role === "standby" ? site.unsent_by_standby : site.backlog.failed) > 0 && <FailuresCard />}
      {site.replaced_count > 0 && <ReplacedCard site={site} />}
      <CommandsCard role={site.role} />
    </>
  );
}

export function SitePage() {
  const load = useLoad(getSite, [], POLL_MS);
  // After an error the last state is hidden, because the role may have changed.
  const data = load.error === undefined ? load.data : undefined;
  return (
    <Page title="Site" badges={data && data.role !== "none" && <Badge tone="info">{ROLES[data.role]}</Badge>}>
      <Loaded of={{ ...load, data }}>
        {(site) =>
          site.role === "none" ? (
            <Card flush>
              <Empty icon={mdiHomeSwitchOutline} title="No standby site">
                A standby is a second cluster with all buckets, users and settings of this one. Run{" "}
                <code>shale admin site add</code> to set one up.
              </Empty>
            </Card>
          ) : (
            <Pair site={site} />
          )
        }
      </Loaded>
    </Page>
  );
}
