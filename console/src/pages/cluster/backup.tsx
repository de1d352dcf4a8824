// The state of the metadata backups.
import { type Backup, getBackup, requestBackup } from "../../api/backup";
import { formatBytes, formatDuration, formatTime, sentence } from "../../lib/format";
import { useAction } from "../../lib/use-action";
import { useLoad } from "../../lib/use-load";
import { useGlobalRights } from "../../shell/global-rights";
import { Button } from "../../ui/button";
import { Card, Facts } from "../../ui/layout";
import { ErrorNotice, Notice } from "../../ui/notice";
import { Loaded } from "../../ui/states";

const POLL_MS = 3000;

function Status({ backup: { schedule, last, failure, overdue, held_bytes } }: { backup: Backup }) {
  if (!schedule)
    return (
      <Notice>
        No backups are scheduled. Run <code>shale admin backup schedule</code> to choose a destination.
      </Notice>
    );
  return (
    <>
      {failure && failure.count > 0 && (
        <Notice tone="bad">
          The backup of {formatTime(new Date(failure.time))} failed. {sentence(failure.cause)}.
        </Notice>
      )}
      {failure?.count === 0 && <Notice tone="warn">{sentence(failure.cause)}.</Notice>}
      {overdue && <Notice tone="warn">A backup is overdue.</Notice>}
      {last && !last.protected && (
        <Notice tone="warn">
          The data of objects that were deleted since the last backup is no longer kept for it.
        </Notice>
      )}
      <Facts
        facts={[
          ["Last backup", last ? `${formatTime(new Date(last.time))} (${formatBytes(last.bytes)})` : "None yet"],
          ["Destination", schedule.destination],
          ["Interval", schedule.interval_seconds > 0 ? formatDuration(schedule.interval_seconds) : "On demand only"],
          ["Backups kept", schedule.keep.toLocaleString()],
          ["Deleted data kept", formatBytes(held_bytes)],
        ]}
      />
    </>
  );
}

export function BackupCard() {
  const backup = useLoad(getBackup, [], POLL_MS);
  const action = useAction();
  const { data } = backup;
  const isRunning = data !== undefined && (data.running !== null || data.requested > data.served);
  const button = useGlobalRights().configure && data?.schedule && (
    <Button busy={action.busy || isRunning} onClick={() => action.run(() => requestBackup().then(backup.reload))}>
      {isRunning ? "Backing up" : "Back up now"}
    </Button>
  );
  return (
    <Card
      title="Metadata backup"
      description="Restores the cluster if every metadata replica is lost."
      actions={button}
    >
      <ErrorNotice error={action.error} />
      <Loaded of={backup}>{(status) => <Status backup={status} />}</Loaded>
    </Card>
  );
}
