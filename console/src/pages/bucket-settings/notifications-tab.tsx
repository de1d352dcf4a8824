import { mdiBellOutline, mdiDeleteOutline, mdiPencilOutline, mdiPlus } from "@mdi/js";
import { useState } from "preact/hooks";
import {
  getNotifications,
  getTargets,
  kindOfArn,
  type NotificationRule,
  setNotifications,
} from "../../api/notifications";
import { useLoad } from "../../lib/use-load";
import { useGlobalRights } from "../../shell/global-rights";
import { Button } from "../../ui/button";
import { confirmAction, FormDialog, openDialog } from "../../ui/dialog";
import { CheckboxGroup, TextField } from "../../ui/fields";
import { Card } from "../../ui/layout";
import { Menu } from "../../ui/menu";
import { PrefixField } from "../../ui/prefix-field";
import { Empty, Loaded } from "../../ui/states";
import { Detailed, Table } from "../../ui/table";
import type { BucketProps } from "../buckets/bucket-state";
import { replaceRule, type SaveRule } from "./rule-list";

const EVENTS = [
  "s3:ObjectCreated:*",
  "s3:ObjectRemoved:*",
  "s3:ObjectTagging:*",
  "s3:ObjectAcl:Put",
  "s3:LifecycleExpiration:*",
  "s3:LifecycleTransition",
];

function RuleDialog({ rule, save }: { rule?: NotificationRule; save: SaveRule<NotificationRule> }) {
  const { listTargets } = useGlobalRights();
  const targets = useLoad(async (signal) => (listTargets ? getTargets(signal) : []), []);
  const [arn, setArn] = useState(rule?.arn ?? "");
  const [events, setEvents] = useState(rule?.events ?? ["s3:ObjectCreated:*"]);
  const [prefix, setPrefix] = useState(rule?.prefix ?? "");
  const [suffix, setSuffix] = useState(rule?.suffix ?? "");
  const kind = rule?.arn === arn ? rule.kind : kindOfArn(arn);
  return (
    <FormDialog
      title={rule ? "Edit notification rule" : "Add a notification rule"}
      submit="Save rule"
      disabled={events.length === 0}
      onSubmit={() => save(rule, { kind, id: rule?.id ?? "", arn: arn.trim(), events, prefix, suffix })}
    >
      <TextField
        label="Target ARN"
        required
        value={arn}
        onChange={setArn}
        suggestions={targets.data?.map((target) => target.arn) ?? []}
        hint="Such as arn:shale:sqs::NAME:webhook. An administrator defines the targets."
      />
      <CheckboxGroup
        label="Events"
        options={[...new Set([...EVENTS, ...(rule?.events ?? [])])]}
        value={events}
        onChange={setEvents}
      />
      <PrefixField label="Key prefix" initial={prefix} onChange={setPrefix} />
      <TextField label="Key suffix" value={suffix} onChange={setSuffix} />
    </FormDialog>
  );
}

const keysOf = ({ prefix, suffix }: NotificationRule) => (prefix || suffix ? `${prefix}*${suffix}` : "All");

export function NotificationsTab({ bucket, state: { may } }: BucketProps) {
  const rules = useLoad((signal) => getNotifications(bucket, signal), []);
  const save: SaveRule<NotificationRule> = async (before, after) => {
    await setNotifications(bucket, replaceRule(await getNotifications(bucket), before, after));
    rules.reload();
  };
  const remove = (rule: NotificationRule) =>
    confirmAction("Delete this rule?", "Events that are already queued are still delivered.", "Delete rule", () =>
      save(rule, undefined),
    );
  const menu = (rule: NotificationRule) => (
    <Menu
      label={`Actions for ${rule.arn}`}
      items={[
        { label: "Edit", icon: mdiPencilOutline, run: () => openDialog(<RuleDialog rule={rule} save={save} />) },
        { label: "Delete", icon: mdiDeleteOutline, danger: true, run: () => remove(rule) },
      ]}
    />
  );
  const add = may.setNotifications && (
    <Button variant="primary" icon={mdiPlus} onClick={() => openDialog(<RuleDialog save={save} />)}>
      Add rule
    </Button>
  );
  return (
    <Card
      flush
      title="Notification rules"
      description="Send a message to a webhook or a message broker when objects change."
      actions={add}
    >
      <Loaded of={rules}>
        {(list) =>
          list.length === 0 ? (
            <Empty icon={mdiBellOutline} title="No notification rules">
              Changes in this bucket are not sent anywhere.
            </Empty>
          ) : (
            <Table
              label="Notification rules"
              rows={list}
              rowKey={(rule) => `${list.indexOf(rule)}`}
              columns={[
                {
                  title: "Target and events",
                  kind: "main",
                  cell: (rule) => <Detailed detail={rule.events.join(", ")}>{rule.arn}</Detailed>,
                },
                { title: "Keys", cell: keysOf },
                may.setNotifications && { title: "Actions", kind: "control", cell: menu },
              ]}
            />
          )
        }
      </Loaded>
    </Card>
  );
}
