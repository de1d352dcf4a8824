// Repair and scrub.
import { useState } from "preact/hooks";
import { type Cluster, getAffected, getScrub, startScrub } from "../../api/cluster";
import { formatBytes, formatCount, formatDuration, sentence } from "../../lib/format";
import { useAction } from "../../lib/use-action";
import { useLoad } from "../../lib/use-load";
import { useGlobalRights } from "../../shell/global-rights";
import { Button } from "../../ui/button";
import { Dialog, openDialog } from "../../ui/dialog";
import { Card, Facts } from "../../ui/layout";
import { ErrorNotice } from "../../ui/notice";
import { Pager, usePaging } from "../../ui/pager";
import { Loaded } from "../../ui/states";
import { Table } from "../../ui/table";
import { toast } from "../../ui/toast";
import { objectLink } from "../links";
import { StateBadge } from "./redundancy";

const SCRUB_POLL_MS = 3000;

function AffectedDialog() {
  const paging = usePaging(...useState<string>());
  const page = useLoad((signal) => getAffected(paging.cursor, signal), [paging.cursor]);
  return (
    <Dialog title="Objects below their redundancy target" wide>
      <Loaded of={page}>
        {({ objects, incomplete, marker }) => (
          <>
            {incomplete && <p role="alert">A key range is unavailable, so this list is incomplete.</p>}
            <Table
              label="Affected objects"
              rows={objects}
              rowKey={(one) => `${one.bucket}/${one.key}?${one.version_id}`}
              columns={[
                {
                  title: "Object",
                  kind: "main",
                  cell: ({ bucket, key }) => (
                    <a class="entry verbatim" href={objectLink(bucket, key, { tab: "shards" })}>{`${bucket}/${key}`}</a>
                  ),
                },
                { title: "State", cell: ({ state }) => <StateBadge state={state} /> },
              ]}
            />
            <Pager paging={paging} next={marker ?? undefined} summary={formatCount(objects.length, "version")} />
          </>
        )}
      </Loaded>
    </Dialog>
  );
}

function repairStatus({ data }: Cluster): string {
  if (!data) return "The host that coordinates repairs cannot be reached.";
  if (data.seconds_left) return `Repairing; about ${formatDuration(data.seconds_left)} left.`;
  if (data.repairing_volumes > 0) return "Repairing.";
  return data.degraded_blocks + data.unreadable_blocks > 0 ? "Some shards are missing." : "Nothing needs repair.";
}

export function RepairCard({ cluster }: { cluster: Cluster }) {
  const { data, writes, redundancy } = cluster;
  // The text ends in key=value fields, as a log line does.
  const [, writeState = writes ?? undefined, profile] = /^(.*?) profile=(\S+)/.exec(writes ?? "") ?? [];
  const list = useGlobalRights().inspectData && redundancy.data.state !== "ok" && (
    <Button onClick={() => openDialog(<AffectedDialog />)}>Affected objects</Button>
  );
  return (
    <Card title="Repair" description={repairStatus(cluster)} actions={list}>
      <Facts
        facts={[
          data !== null && ["Degraded blocks", data.degraded_blocks.toLocaleString()],
          data !== null && ["Unreadable blocks", data.unreadable_blocks.toLocaleString()],
          data !== null && ["Volumes in repair", data.repairing_volumes.toLocaleString()],
          writeState !== undefined && ["Writes", sentence(writeState)],
          // The server reports 0+0 while it has no profile to write with.
          profile !== undefined && profile !== "0+0" && ["Data + parity shards", profile],
        ]}
      />
    </Card>
  );
}

export function ScrubCard({ host }: { host: string }) {
  const scrub = useLoad(getScrub, [], SCRUB_POLL_MS);
  const action = useAction();
  const start = async () => {
    await startScrub();
    toast("Scrub started");
    scrub.reload();
  };
  const button = useGlobalRights().scrub && scrub.data && (
    <Button busy={action.busy || scrub.data.running} onClick={() => action.run(start)}>
      {scrub.data.running ? "Scrubbing" : "Scrub now"}
    </Button>
  );
  return (
    <Card title="Scrub" description={`Verifies the checksums on the drives of ${host}.`} actions={button}>
      <ErrorNotice error={action.error} />
      <Loaded of={scrub}>
        {({ running, drives }) => (
          <Facts
            facts={[
              ["Speed", running ? "Full speed" : "In the background"],
              ["Verified", formatBytes(drives.reduce((sum, drive) => sum + drive.bytes, 0))],
              [
                "Errors",
                drives
                  .filter((drive) => drive.errors > 0)
                  .map((drive) => `${drive.errors} on ${drive.directory}`)
                  .join("\n") || "0",
              ],
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}
