import { useState } from "preact/hooks";
import { getLimits, type LimitKind, type RateLimits, setLimits } from "../api/limits";
import { formatBytes } from "../lib/format";
import { useConflictCheck } from "../lib/merge";
import { useLoad } from "../lib/use-load";
import { useGlobalRights } from "../shell/global-rights";
import { Button } from "../ui/button";
import { FormDialog, openDialog } from "../ui/dialog";
import { TextField } from "../ui/fields";
import { Card, Facts } from "../ui/layout";
import { ErrorNotice } from "../ui/notice";
import { toast } from "../ui/toast";

const MIB = 1024 ** 2;
const BANDWIDTH_MIB_MIN = 1 / 16;

interface Subject {
  kind: LimitKind;
  name: string;
}

function LimitsDialog({ kind, name, limits, onSaved }: Subject & { limits: RateLimits; onSaved: () => void }) {
  const [requests, setRequests] = useState(`${limits.requests ?? ""}`);
  const [bandwidth, setBandwidth] = useState(limits.bytes ? `${limits.bytes / MIB}` : "");
  const checkConflicts = useConflictCheck();
  const submit = async () => {
    const typed: RateLimits = {
      requests: requests ? Number(requests) : null,
      bytes: bandwidth ? Math.round(Number(bandwidth) * MIB) : null,
    };
    const current = await getLimits(kind, name);
    const edited = (["requests", "bytes"] as const).filter((field) => typed[field] !== limits[field]);
    checkConflicts(
      edited
        .filter((field) => current[field] !== limits[field] && current[field] !== typed[field])
        .map((field) => `the limit on ${field} is now ${current[field]?.toLocaleString() ?? "not set"}`),
    );
    await setLimits(kind, name, { ...current, ...Object.fromEntries(edited.map((field) => [field, typed[field]])) });
    toast("Rate limits saved");
    onSaved();
  };
  return (
    <FormDialog title="Set rate limits" submit="Save" onSubmit={submit}>
      <TextField
        label="Requests per second"
        type="number"
        min={1}
        placeholder="No limit"
        value={requests}
        onChange={setRequests}
      />
      <TextField
        label="Bandwidth in MiB per second"
        type="number"
        min={BANDWIDTH_MIB_MIN}
        step="any"
        placeholder="No limit"
        value={bandwidth}
        onChange={setBandwidth}
      />
      <p class="hint">
        Excess requests wait for their turn. Uploads and downloads share the bandwidth, and take longer.
      </p>
    </FormDialog>
  );
}

export function LimitsCard({ kind, name }: Subject) {
  const may = useGlobalRights();
  const { data, error, reload } = useLoad((signal) => getLimits(kind, name, signal), [kind, name]);
  const button = data && may.setQuota && (kind === "bucket" || may.createUser) && (
    <Button onClick={() => openDialog(<LimitsDialog kind={kind} name={name} limits={data} onSaved={reload} />)}>
      Set rate limits
    </Button>
  );
  const rate = (amount: string | null) => (amount ? `${amount} per second` : <span class="muted">Unlimited</span>);
  return (
    <Card title="Rate limits" description="Each host applies them separately." actions={button}>
      {error !== undefined && <ErrorNotice error={error} />}
      {data && (
        <Facts
          facts={[
            ["Requests", rate(data.requests ? data.requests.toLocaleString() : null)],
            ["Bandwidth", rate(data.bytes ? formatBytes(data.bytes) : null)],
          ]}
        />
      )}
    </Card>
  );
}
