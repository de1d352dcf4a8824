// Short displays of a bucket's usage.
import type { BucketUsage } from "../../api/usage";
import { formatBytes, formatCount } from "../../lib/format";
import { Meter } from "../../ui/values";

const FILL_WARNING = 0.9;

/** The fields of the usage that keep deleted data, and their names. */
export const HOLDERS = [
  ["snapshots", "snapshots"],
  ["recovery_points", "recovery points"],
] as const;

/** Such as ["2 GiB held by snapshots"]. */
export function heldSpace(buckets: BucketUsage[]): string[] {
  return [...HOLDERS, ["abandoned_uploads", "abandoned uploads"] as const].flatMap(([field, name]) => {
    const bytes = buckets.reduce((sum, one) => sum + (one[field]?.bytes ?? 0), 0);
    return bytes > 0 ? [`${formatBytes(bytes)} held by ${name}`] : [];
  });
}

/** The fraction of the tighter limit that is used; undefined without a quota. */
export function quotaFill({ usage, quota }: BucketUsage): number | undefined {
  if (!usage || (quota.bytes === null && quota.objects === null)) return undefined;
  return Math.max(usage.total_bytes / (quota.bytes ?? Infinity), usage.total_objects / (quota.objects ?? Infinity));
}

export function QuotaMeter({ label, fill }: { label: string; fill: number }) {
  return (
    <Meter label={label} value={fill} max={1} tone={fill >= 1 ? "bad" : fill >= FILL_WARNING ? "warn" : undefined} />
  );
}

const percent = (fill: number) => `${Math.floor(100 * fill)}%`;

export function QuotaCell({ of }: { of: BucketUsage | undefined }) {
  const fill = of && quotaFill(of);
  if (!of || fill === undefined) return of?.usage ? <span class="muted">None</span> : null;
  return (
    <div class="quota-cell">
      <QuotaMeter label={`Quota of ${of.bucket}`} fill={fill} />
      {percent(fill)}
    </div>
  );
}

export function usageLine(of: BucketUsage): string {
  const fill = quotaFill(of);
  if (!of.usage) return of.state === "counting" ? "Counting objects…" : "";
  const { objects, object_bytes, noncurrent_bytes, upload_bytes, total_bytes } = of.usage;
  const parts = [formatCount(objects, "object"), formatBytes(object_bytes)];
  const others = [noncurrent_bytes > 0 && "older versions", upload_bytes > 0 && "incomplete uploads"].filter(Boolean);
  const total = formatBytes(total_bytes);
  if (total !== formatBytes(object_bytes)) parts.push(`${total} with ${others.join(" and ")}`);
  return [...parts, ...heldSpace([of]), ...(fill === undefined ? [] : [`${percent(fill)} of the quota`])].join(" · ");
}
