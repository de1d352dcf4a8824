import { mdiCalendarClockOutline, mdiDeleteOutline, mdiEyeOutline, mdiPencilOutline, mdiPlus } from "@mdi/js";
import { getLifecycle, type LifecycleRule, setLifecycle } from "../../api/lifecycle";
import { formatBytes, formatCount } from "../../lib/format";
import { useLoad } from "../../lib/use-load";
import { Button } from "../../ui/button";
import { confirmAction, Dialog, openDialog } from "../../ui/dialog";
import { Card } from "../../ui/layout";
import { Menu } from "../../ui/menu";
import { Badge } from "../../ui/notice";
import { Empty, Loaded } from "../../ui/states";
import { Detailed, Table } from "../../ui/table";
import type { BucketProps } from "../buckets/bucket-state";
import { LifecycleDialog } from "./lifecycle-dialog";
import { RulePreview } from "./lifecycle-preview";
import { replaceRule, type SaveRule } from "./rule-list";

function describe(rule: LifecycleRule): string {
  const days = (count: string) => formatCount(Number(count), "day");
  const scope = [
    rule.prefix && `${rule.prefix.endsWith("/") ? "under" : "beginning with"} ${rule.prefix}`,
    ...rule.tags.map(([key, value]) => `tagged ${key}=${value}`),
    rule.largerThan && `larger than ${formatBytes(Number(rule.largerThan))}`,
    rule.smallerThan && `smaller than ${formatBytes(Number(rule.smallerThan))}`,
  ].filter(Boolean);
  const effects = [
    ...rule.transitions.map(
      (move) =>
        `move to ${move.storageClass} ${move.date ? `from ${move.date.slice(0, 10)}` : `after ${days(move.days)}`}`,
    ),
    ...rule.noncurrentTransitions.map((move) => `move older versions to ${move.storageClass} after ${days(move.days)}`),
    rule.expireDays &&
      `${rule.expireAllVersions ? "delete with all versions" : "expire"} after ${days(rule.expireDays)}`,
    rule.deletedDays && `delete all versions ${days(rule.deletedDays)} after deletion`,
    rule.expireDate && `expire from ${rule.expireDate.slice(0, 10)}`,
    rule.noncurrentDays && `delete older versions after ${days(rule.noncurrentDays)}`,
    rule.noncurrentKept &&
      `${rule.noncurrentDays ? "keep" : "delete all but"} ${formatCount(Number(rule.noncurrentKept), "older version")}`,
    rule.expireMarkers && "remove unused delete markers",
    rule.abortDays && `abort incomplete uploads after ${days(rule.abortDays)}`,
  ].filter(Boolean);
  return `${scope.length > 0 ? `Objects ${scope.join(", ")}` : "All objects"}: ${effects.join(", ")}.`;
}

export function LifecycleTab({ bucket, state: { may } }: BucketProps) {
  const rules = useLoad((signal) => getLifecycle(bucket, signal), []);
  const save: SaveRule<LifecycleRule> = async (before, after) => {
    await setLifecycle(bucket, replaceRule(await getLifecycle(bucket), before, after));
    rules.reload();
  };
  const edit = (rule?: LifecycleRule) =>
    openDialog(<LifecycleDialog bucket={bucket} stored={rule} mayPreview={may.listVersions} save={save} />);
  const preview = (rule: LifecycleRule) =>
    openDialog(
      <Dialog title={`Preview of ${rule.id}`} wide>
        <RulePreview bucket={bucket} rule={rule} />
      </Dialog>,
    );
  const remove = (rule: LifecycleRule) =>
    confirmAction(`Delete the rule ${rule.id}?`, describe(rule), "Delete rule", () => save(rule, undefined));
  const menu = (rule: LifecycleRule) => (
    <Menu
      label={`Actions for ${rule.id}`}
      items={[
        may.listVersions && { label: "Preview", icon: mdiEyeOutline, run: () => preview(rule) },
        may.setLifecycle && { label: "Edit", icon: mdiPencilOutline, run: () => edit(rule) },
        may.setLifecycle && { label: "Delete", icon: mdiDeleteOutline, danger: true, run: () => remove(rule) },
      ]}
    />
  );
  const name = (rule: LifecycleRule) => (
    <Detailed detail={describe(rule)}>
      {rule.id || "Unnamed rule"}
      {!rule.enabled && <Badge>Disabled</Badge>}
    </Detailed>
  );
  const add = may.setLifecycle && (
    <Button variant="primary" icon={mdiPlus} onClick={() => edit()}>
      Add rule
    </Button>
  );
  return (
    <Card
      flush
      title="Lifecycle rules"
      description="Delete objects, older versions and incomplete uploads, or change their storage class, automatically."
      actions={add}
    >
      <Loaded of={rules}>
        {(list) =>
          list.length === 0 ? (
            <Empty icon={mdiCalendarClockOutline} title="No lifecycle rules">
              Objects stay until someone deletes them.
            </Empty>
          ) : (
            <Table
              label="Lifecycle rules"
              rows={list}
              rowKey={(rule) => `${list.indexOf(rule)}`}
              columns={[
                { title: "Rule", kind: "main", cell: name },
                { title: "Actions", kind: "control", cell: menu },
              ]}
            />
          )
        }
      </Loaded>
    </Card>
  );
}
