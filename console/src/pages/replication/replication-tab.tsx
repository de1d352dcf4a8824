import { mdiDeleteOutline, mdiKeyOutline, mdiPlus, mdiSpeedometer, mdiSwapHorizontal, mdiSync } from "@mdi/js";
import {
  getReplication,
  pauseTarget,
  type ReplicationRule,
  type ReplicationTarget,
  removeTarget,
  resyncTarget,
} from "../../api/replication";
import { formatBytes, formatCount, formatDuration } from "../../lib/format";
import { link } from "../../lib/router";
import { useAction } from "../../lib/use-action";
import { useLoad } from "../../lib/use-load";
import { useGlobalRights } from "../../shell/global-rights";
import { Button } from "../../ui/button";
import { confirmAction, FormDialog, openDialog } from "../../ui/dialog";
import { Card, Facts } from "../../ui/layout";
import { Menu } from "../../ui/menu";
import { ErrorNotice, Notice } from "../../ui/notice";
import { Empty, Loaded } from "../../ui/states";
import type { BucketProps } from "../buckets/bucket-state";
import { backlogLine, FailureTable, StateBadge, UpTo } from "./status";
import { AddDialog, KeysDialog, LimitDialog } from "./target-dialogs";

const POLL_MS = 3000;

interface Props {
  target: ReplicationTarget;
  onChange: () => void;
}

function describeRule(rule: ReplicationRule): string {
  const extras = [
    rule.has_tags && "only with certain tags",
    !rule.existing && "without existing objects",
    !rule.delete_markers && "without delete markers",
    rule.deletions && "with permanent deletions",
    rule.storage_class && `as ${rule.storage_class}`,
    !rule.enabled && "disabled",
  ];
  return [rule.prefix ? `${rule.prefix}*` : "All keys", ...extras.filter(Boolean)].join(", ");
}

function TargetMenu({ target, onChange }: Props) {
  const { administer, grantLasting } = useGlobalRights();
  const maySet = administer && grantLasting;
  const resync = () =>
    openDialog(
      <FormDialog title="Resync the target?" submit="Resync" onSubmit={() => resyncTarget(target).then(onChange)}>
        <p>
          Every version is compared with {target.url}, and sent if it is missing. Until that has finished, the time up
          to which the bucket is replicated is unknown.
        </p>
      </FormDialog>,
    );
  const remove = () =>
    confirmAction(
      "Remove the target?",
      `What has not reached ${target.url} yet will never be sent. Its rules and keys are forgotten. No object is deleted.`,
      "Remove target",
      () => removeTarget(target).then(onChange),
    );
  return (
    <Menu
      label={`Actions for ${target.url}`}
      items={[
        maySet && {
          label: "Set rate limit",
          icon: mdiSpeedometer,
          run: () => openDialog(<LimitDialog target={target} onChange={onChange} />),
        },
        maySet &&
          !target.site && {
            label: "Replace keys",
            icon: mdiKeyOutline,
            run: () => openDialog(<KeysDialog target={target} onChange={onChange} />),
          },
        administer && { label: "Resync", icon: mdiSync, run: resync },
        administer && !target.site && { label: "Remove", icon: mdiDeleteOutline, danger: true, run: remove },
      ]}
    />
  );
}

function TargetCard({ target, onChange }: Props) {
  const { state, error, backlog, failures, bytes_per_second: limit } = target;
  const { administer, grantLasting, readOnly } = useGlobalRights();
  const action = useAction();
  const paused = state === "paused";
  const actions = (
    <>
      {administer && grantLasting && (
        <Button busy={action.busy} onClick={() => action.run(() => pauseTarget(target, !paused).then(onChange))}>
          {paused ? "Resume" : "Pause"}
        </Button>
      )}
      <TargetMenu target={target} onChange={onChange} />
    </>
  );
  const kind = target.site ? "The other site" : target.kind === "shale" ? "A Shale cluster" : "An S3 service";
  return (
    <Card title={target.url} description={kind} actions={actions}>
      <ErrorNotice error={action.error} />
      {target.site && readOnly && (
        <Notice>
          This describes only what this site sends. The <a href={link(["site"])}>Site page</a> shows what it has
          received.
        </Notice>
      )}
      {error && (
        <Notice tone="bad">
          Nothing could be sent for {formatDuration(error.seconds)}: {error.cause}
        </Notice>
      )}
      {state === "unknown" && <Notice tone="warn">A key range of this bucket does not respond.</Notice>}
      <Facts
        facts={[
          ["State", <StateBadge key="state" target={target} />],
          ["Replicated up to", <UpTo key="time" time={target.replicated_up_to} />],
          target.last_contact !== null && ["Last contact", <UpTo key="contact" time={target.last_contact} />],
          ["Backlog", backlogLine(target)],
          ["Rate limit", limit === null ? "None" : `${formatBytes(limit)}/s`],
          ["Rules", target.rules.map(describeRule).join("\n") || "None"],
        ]}
      />
      {backlog.failed > 0 && (
        <Notice tone="bad">
          {formatCount(backlog.failed, "version")} could not be replicated.
          {failures.length < backlog.failed && ` The first ${failures.length} are listed.`}
        </Notice>
      )}
      {failures.length > 0 && <FailureTable failures={failures} />}
    </Card>
  );
}

export function ReplicationTab({ bucket, reload }: BucketProps) {
  const { administer, grantLasting } = useGlobalRights();
  const load = useLoad((signal) => getReplication(bucket, signal), [], POLL_MS);
  // After an error the last state is hidden, because it could claim that all is well.
  const current = { ...load, data: load.error === undefined ? load.data : undefined };
  const onAdded = () => {
    load.reload();
    reload();
  };
  const add = administer && grantLasting && (
    <Button
      variant="primary"
      icon={mdiPlus}
      onClick={() => openDialog(<AddDialog bucket={bucket} onChange={onAdded} />)}
    >
      Add target
    </Button>
  );
  return (
    <Loaded of={current}>
      {(targets) =>
        targets.length === 0 ? (
          <Card flush>
            <Empty icon={mdiSwapHorizontal} title="No replication targets" action={add}>
              A target is a bucket of another Shale or S3 service that receives a copy of every new version.
            </Empty>
          </Card>
        ) : (
          <>
            {targets.map((target) => (
              <TargetCard key={target.id} target={target} onChange={load.reload} />
            ))}
            {add && <div class="row">{add}</div>}
          </>
        )
      }
    </Loaded>
  );
}
