import { mdiDeleteOutline, mdiPencilOutline, mdiPlus } from "@mdi/js";
import { useState } from "preact/hooks";
import { currentSession } from "../../api/session";
import { removeSchedule, type Schedule, setSchedule } from "../../api/snapshots";
import { exactUnit, formatCount, TIME_UNITS } from "../../lib/format";
import { useGlobalRights } from "../../shell/global-rights";
import { Button } from "../../ui/button";
import { confirmAction, FormDialog, openDialog } from "../../ui/dialog";
import { Checkbox, SelectField, TextField } from "../../ui/fields";
import { Card } from "../../ui/layout";
import { Menu } from "../../ui/menu";
import { Badge } from "../../ui/notice";
import { Detailed, Table } from "../../ui/table";
import { Time } from "../../ui/values";
import { LockWarning } from "./snapshot-dialogs";

const DAY_SECONDS = 86_400;

interface Props {
  bucket: string;
  schedules: Schedule[];
  onChange: () => void;
}

function exactly(seconds: number): string {
  const [name, size] = exactUnit(seconds);
  return formatCount(seconds / size, name);
}

function useDuration(label: string, initial: number) {
  const [, initialSize] = exactUnit(initial);
  const [count, setCount] = useState(`${initial / initialSize}`);
  const [size, setSize] = useState(`${initialSize}`);
  const field = (
    <div class="columns">
      <TextField label={label} type="number" min={1} required value={count} onChange={setCount} />
      <SelectField
        label={`${label} unit`}
        value={size}
        onChange={setSize}
        options={TIME_UNITS.map(([name, seconds]) => [`${seconds}`, `${name}s`] as const)}
      />
    </div>
  );
  return { seconds: Number(count) * Number(size), field };
}

function ScheduleDialog({ bucket, schedules, onChange, old }: Props & { old?: Schedule }) {
  const [name, setName] = useState(old?.name ?? "");
  const [keep, setKeep] = useState(`${old?.keep ?? 7}`);
  const [locks, setLocks] = useState(Boolean(old?.lock_seconds));
  const interval = useDuration("Interval", old?.interval_seconds ?? DAY_SECONDS);
  const lock = useDuration("Lock time", old?.lock_seconds ?? DAY_SECONDS);
  const submit = async () => {
    if (!old && schedules.some((one) => one.name === name.trim()))
      throw new Error("Cannot add the schedule: the name is taken; edit that schedule, or choose another name.");
    await setSchedule(bucket, {
      name: name.trim(),
      interval_seconds: interval.seconds,
      keep: Number(keep),
      lock_seconds: locks ? lock.seconds : null,
    });
    onChange();
  };
  const keepsFewer = old !== undefined && Number(keep) < old.keep;
  return (
    <FormDialog
      title={old ? `Edit ${old.name}` : "Add a schedule"}
      submit={keepsFewer ? "Save and delete older snapshots" : "Save schedule"}
      danger={locks || keepsFewer}
      onSubmit={submit}
    >
      {!old && (
        <TextField
          label="Name"
          required
          value={name}
          onChange={setName}
          hint="Up to 16 lower-case letters, digits and hyphens. The names of its snapshots begin with it."
        />
      )}
      {interval.field}
      <TextField
        label="Snapshots to keep"
        type="number"
        min={1}
        required
        value={keep}
        onChange={setKeep}
        hint="The schedule deletes its older snapshots, unless they are locked."
      />
      {useGlobalRights().lockSnapshot && <Checkbox label="Lock each snapshot" value={locks} onChange={setLocks} />}
      {locks && lock.field}
      {locks && <LockWarning />}
    </FormDialog>
  );
}

function describe({ interval_seconds, keep, lock_seconds }: Schedule): string {
  const lock = lock_seconds ? `, each locked for ${exactly(lock_seconds)}` : "";
  return `Every ${exactly(interval_seconds).replace(/^1 /, "")}, keeps ${keep.toLocaleString()}${lock}`;
}

export function SchedulesCard(props: Props) {
  const { bucket, schedules, onChange } = props;
  const may = useGlobalRights();
  // The snapshots of a schedule are not checked against the quota of an account, so only the operator sets one.
  const mayEdit = may.createSnapshot && may.deleteSnapshot && !currentSession().account;
  const actions = (schedule: Schedule) => (
    <Menu
      label={`Actions for schedule ${schedule.name}`}
      items={[
        (may.lockSnapshot || !schedule.lock_seconds) && {
          label: "Edit",
          icon: mdiPencilOutline,
          run: () => openDialog(<ScheduleDialog {...props} old={schedule} />),
        },
        {
          label: "Remove",
          icon: mdiDeleteOutline,
          danger: true,
          run: () =>
            confirmAction(
              `Remove the schedule ${schedule.name}?`,
              "It takes no more snapshots. Those that it has taken stay until you delete them.",
              "Remove schedule",
              () => removeSchedule(bucket, schedule.name).then(onChange),
            ),
        },
      ]}
    />
  );
  return (
    <Card
      title="Schedules"
      description={schedules.length === 0 && "No snapshots are taken automatically."}
      flush
      actions={
        mayEdit && (
          <Button icon={mdiPlus} onClick={() => openDialog(<ScheduleDialog {...props} />)}>
            Add schedule
          </Button>
        )
      }
    >
      {schedules.length > 0 && (
        <Table
          label="Schedules"
          rows={schedules}
          rowKey={({ name }) => name}
          columns={[
            {
              title: "Schedule",
              kind: "main",
              cell: (one) => (
                <Detailed detail={describe(one)}>
                  {one.name}
                  {one.state === "overdue" && <Badge tone="bad">Overdue</Badge>}
                </Detailed>
              ),
            },
            {
              title: "Last",
              optional: true,
              cell: ({ last }) => (last ? <Time value={new Date(last)} /> : "None yet"),
            },
            {
              title: "Next",
              optional: true,
              cell: ({ next, state }) => (state === "ok" ? <Time value={new Date(next)} /> : "Due now"),
            },
            mayEdit && { title: "Actions", kind: "control", cell: actions },
          ]}
        />
      )}
    </Card>
  );
}
