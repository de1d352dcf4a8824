import { useEffect, useRef, useState } from "preact/hooks";
import { type LifecyclePreview, type LifecycleRule, previewRule } from "../../api/lifecycle";
import { formatBytes, formatCount } from "../../lib/format";
import { useLoad } from "../../lib/use-load";
import { SelectField } from "../../ui/fields";
import { Notice } from "../../ui/notice";
import { Loaded } from "../../ui/states";
import { Table } from "../../ui/table";

const HORIZONS = [0, 7, 30, 90, 365].map((days) => [`${days}`, days ? `Within ${days} days` : "Now"] as const);
const KINDS = {
  current: "Object",
  noncurrent: "Older version",
  version: "Version of an expired object",
  marker: "Delete marker",
  upload: "Incomplete upload",
};

function summary({ count, bytes, complete, scanned }: LifecyclePreview, days: string): string {
  const when = days === "0" ? "now" : `within ${days} days`;
  const limit = complete ? "" : ` Only the first ${scanned.toLocaleString()} entries of the bucket were checked.`;
  if (count === 0) return complete ? `The rule would delete nothing ${when}.` : `Nothing to delete was found.${limit}`;
  return `The rule would delete ${complete ? "" : "at least "}${formatCount(count, "item")} (${formatBytes(bytes)}) ${when}.${limit}`;
}

/** What a rule would delete, as computed by the server's own expiry code. */
export function RulePreview({ bucket, rule }: { bucket: string; rule: LifecycleRule }) {
  const [days, setDays] = useState("0");
  const preview = useLoad((signal) => previewRule(bucket, rule, Number(days), signal), [rule, days]);
  const element = useRef<HTMLDivElement>(null);
  useEffect(() => void element.current?.scrollIntoView({ block: "nearest" }), [preview.data, preview.error]);
  return (
    <div class="stack" ref={element}>
      <SelectField label="Preview what expires" options={HORIZONS} value={days} onChange={setDays} />
      <Loaded of={preview}>
        {(result) => (
          <>
            <Notice tone={result.count > 0 ? "warn" : "info"}>{summary(result, days)}</Notice>
            {result.items.length > 0 && (
              // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it
              <div class="scroll-box" tabIndex={0}>
                <Table
                  label="Items that would be deleted"
                  rows={result.items}
                  rowKey={(item) => `${result.items.indexOf(item)}`}
                  columns={[
                    { title: "Key", kind: "main", cell: (item) => <span class="verbatim">{item.key}</span> },
                    { title: "Kind", cell: (item) => KINDS[item.kind] },
                    { title: "Size", kind: "number", optional: true, cell: (item) => formatBytes(item.bytes) },
                  ]}
                />
              </div>
            )}
          </>
        )}
      </Loaded>
    </div>
  );
}
