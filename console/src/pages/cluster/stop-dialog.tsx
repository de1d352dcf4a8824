// Shows whether a host can stop, and announces the stop.
import { useState } from "preact/hooks";
import { announceStop, canStop } from "../../api/stops";
import { sentence } from "../../lib/format";
import { useLoad } from "../../lib/use-load";
import { Dialog, FormDialog } from "../../ui/dialog";
import { SelectField } from "../../ui/fields";
import { ErrorNotice, Notice } from "../../ui/notice";
import { Loading } from "../../ui/states";

const POLL_MS = 2000;
const LENGTHS: [string, string][] = [
  ["1800", "30 minutes"],
  ["7200", "2 hours"],
  ["28800", "8 hours"],
  ["86400", "24 hours"],
];

interface Props {
  address: string;
  mayAnnounce: boolean;
  onDone: () => void;
}

export function StopDialog({ address, mayAnnounce, onDone }: Props) {
  const [seconds, setSeconds] = useState("1800");
  const { data, error } = useLoad((signal) => canStop(address, signal), [address], POLL_MS);
  // An earlier verdict could claim a safety that no longer exists.
  const verdict = error === undefined ? data : undefined;
  const title = `Can ${address} stop?`;
  const result = (
    <>
      <ErrorNotice error={error} />
      {!verdict && error === undefined && <Loading />}
      {verdict?.can_stop && <Notice tone="good">Safe to stop: all data stays readable and writable.</Notice>}
      {verdict?.can_stop === false && (
        <Notice tone="bad">
          Not safe to stop. {verdict.reasons.map(({ message }) => `${sentence(message.split("; see `")[0] ?? "")}. `)}
        </Notice>
      )}
    </>
  );
  if (!mayAnnounce) return <Dialog title={title}>{result}</Dialog>;
  return (
    <FormDialog
      title={title}
      submit="Announce the stop"
      disabled={!verdict?.can_stop}
      onSubmit={() => announceStop(address, seconds).then(onDone)}
    >
      {result}
      <SelectField
        label="Back within"
        hint="Until then, its data is not rebuilt on other hosts. You stop the host yourself."
        value={seconds}
        options={LENGTHS}
        onChange={setSeconds}
      />
    </FormDialog>
  );
}
