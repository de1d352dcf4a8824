// The questions of an access review: what is public, who can use a bucket, and which keys are unused.
import { mdiKeyOutline, mdiShieldCheckOutline } from "@mdi/js";
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { DEFAULT_ACCOUNT } from "../../api/accounts";
import { listBuckets } from "../../api/buckets";
import { hasStatus } from "../../api/errors";
import { type Access, type Grant, listGrants, listPublicBuckets, listUnusedKeys } from "../../api/review";
import { currentSession } from "../../api/session";
import { formatCount, formatTime } from "../../lib/format";
import { link, navigate } from "../../lib/router";
import { useLoad } from "../../lib/use-load";
import { useGlobalRights } from "../../shell/global-rights";
import { Button } from "../../ui/button";
import { FieldError, FieldErrorContext, SelectField, TextField } from "../../ui/fields";
import { Card } from "../../ui/layout";
import { NamedList } from "../../ui/named-list";
import { Badge, Notice, type Tone } from "../../ui/notice";
import { Empty, Loaded } from "../../ui/states";
import { KeyList } from "../access/keys-card";

const BUCKET = "Bucket";
const DAYS = ["7", "30", "90", "180", "365"];
const DAYS_DEFAULT = "90";
const RIGHTS = { read: "Read", list: "List", write: "Write", manage: "Change access" } as const;
const KINDS: Record<Grant["kind"], string> = {
  everyone: "Without credentials",
  root: "Root",
  user: "User",
  role: "Role",
  group: "Identities that the group admits",
  account: "Members that this account chooses",
};

const reviewLink = (query: Record<string, string | undefined>) => link(["accounts", "review"], query);

function Rights({ of, tone }: { of: Access; tone: Tone }) {
  return (
    <span class="names">
      {(Object.keys(RIGHTS) as (keyof typeof RIGHTS)[]).map(
        (right) =>
          of[right] !== "none" && (
            <Badge key={right} tone={tone}>
              {RIGHTS[right]}
              {of[right] === "some" && " in part"}
            </Badge>
          ),
      )}
    </span>
  );
}

function Subject({ of, children }: { of: Access; children: ComponentChildren }) {
  return (
    <div class="detailed">
      <div class="row">{children}</div>
      {of.through.length > 0 && <p class="hint">Through {of.through.join(", ")}</p>}
    </div>
  );
}

function PublicCard({ days }: { days: string }) {
  const buckets = useLoad(listPublicBuckets, []);
  return (
    <Card
      flush
      title="Public buckets"
      description="What anyone can do without credentials. The ACLs of single objects are not examined."
    >
      <Loaded of={buckets}>
        {(rows) => (
          <NamedList
            noun={["bucket", "buckets"]}
            rows={rows.map((row) => ({ ...row, name: row.bucket }))}
            empty={<Empty icon={mdiShieldCheckOutline} title="No bucket is public" />}
            columns={[
              {
                title: "Bucket",
                kind: "main",
                cell: (row) => (
                  <Subject of={row}>
                    <a href={reviewLink({ bucket: row.bucket, days })}>{row.bucket}</a>
                    {!currentSession().account && row.account !== DEFAULT_ACCOUNT && (
                      <Badge>Account {row.account}</Badge>
                    )}
                  </Subject>
                ),
              },
              { title: "Rights", cell: (row) => <Rights of={row} tone="warn" /> },
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}

function nameOf({ kind, name }: Grant): string {
  if (kind === "everyone") return "Everyone";
  if (kind === "root") return "Root";
  return kind === "account" && name === "*" ? "Any other account" : (name ?? "");
}

function Grants({ rows }: { rows: Grant[] }) {
  const who = (grant: Grant & { shown: string }) => (
    <Subject of={grant}>
      {grant.shown}
      {grant.kind !== "root" && <span class="hint">{KINDS[grant.kind]}</span>}
    </Subject>
  );
  return (
    <NamedList
      noun={["grantee", "grantees"]}
      rows={rows.map((grant) => {
        const shown = nameOf(grant);
        return { ...grant, shown, name: `${grant.kind} ${shown}` };
      })}
      empty={<Empty icon={mdiShieldCheckOutline} title="Nobody has a right on this bucket" />}
      columns={[
        { title: "Who", kind: "main", cell: who },
        { title: "Rights", cell: (grant) => <Rights of={grant} tone={grant.kind === "everyone" ? "warn" : "info"} /> },
      ]}
    />
  );
}

async function loadGrants(bucket: string, signal: AbortSignal): Promise<Grant[]> {
  return listGrants(bucket, signal).catch((error) => {
    if (!hasStatus(error, 404) && !hasStatus(error, 400)) throw error;
    throw new FieldError(
      BUCKET,
      currentSession().account ? "Your account has no such bucket." : "There is no such bucket.",
    );
  });
}

function BucketCard({ bucket, days }: { bucket: string; days: string }) {
  const [typed, setTyped] = useState(bucket);
  useLayoutEffect(() => setTyped(bucket), [bucket]);
  const names = useLoad(listBuckets, []).data?.map(({ name }) => name); // only suggestions, so an error does not matter
  const grants = useLoad(async (signal) => (bucket ? loadGrants(bucket, signal) : []), [bucket]);
  const atField = grants.error instanceof FieldError ? grants.error : undefined;
  const ask = (event: Event) => {
    event.preventDefault();
    navigate(reviewLink({ bucket: typed.trim(), days }), { replace: true });
    grants.reload();
  };
  return (
    <Card
      flush
      title="Who can use a bucket"
      description="“In part” means that it depends on the key or on a condition."
    >
      <form class="toolbar question" onSubmit={ask}>
        <FieldErrorContext.Provider value={atField}>
          <TextField label={BUCKET} required suggestions={names ?? []} value={typed} onChange={setTyped} />
        </FieldErrorContext.Provider>
        <Button submit>Show access</Button>
      </form>
      {bucket && !atField && <Loaded of={grants}>{(rows) => <Grants rows={rows} />}</Loaded>}
    </Card>
  );
}

/** A key cannot be shown to have been idle for longer than uses have been recorded. */
function Coverage({ since, days }: { since: string | null; days: string }) {
  if (since === null) return <Notice tone="warn">Uses are not recorded yet, so any key can be in use.</Notice>;
  if (Date.now() - Date.parse(since) >= Number(days) * 86_400_000) return null;
  return (
    <Notice>Uses have been recorded only since {formatTime(new Date(since))}, which is less than this period.</Notice>
  );
}

function UnusedKeysCard({ bucket, days }: { bucket: string; days: string }) {
  const unused = useLoad((signal) => listUnusedKeys(days, signal), [days]);
  const options = [...new Set([...DAYS, days])].map((one) => [one, formatCount(Number(one), "day")] as const);
  const choose = (value: string) => navigate(reviewLink({ bucket, days: value }), { replace: true });
  return (
    <Card
      flush
      title="Unused keys"
      description="Disable a key first: unlike deleting it, that can be undone."
      actions={<SelectField label="Unused for" options={options} value={days} onChange={choose} />}
    >
      {unused.data && <Coverage since={unused.data.recorded_since} days={days} />}
      <KeyList
        isBrief
        keys={{ ...unused, data: unused.data?.keys }}
        empty={<Empty icon={mdiKeyOutline} title="No key is known to have been unused for so long" />}
      />
    </Card>
  );
}

export function ReviewTab({ query }: { query: URLSearchParams }) {
  const { getPolicy } = useGlobalRights();
  const bucket = query.get("bucket") ?? "";
  const days = /^\d{1,4}$/.exec(query.get("days") ?? "")?.[0] ?? DAYS_DEFAULT;
  return (
    <>
      {getPolicy && <PublicCard days={days} />}
      {getPolicy && <BucketCard bucket={bucket} days={days} />}
      <UnusedKeysCard bucket={bucket} days={days} />
    </>
  );
}
