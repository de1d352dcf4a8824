import { mdiEyeOutline } from "@mdi/js";
import { useState } from "preact/hooks";
import { emptyRule, type LifecycleRule } from "../../api/lifecycle";
import { Button } from "../../ui/button";
import { FormDialog } from "../../ui/dialog";
import { Checkbox, TextField } from "../../ui/fields";
import { Notice } from "../../ui/notice";
import { PairsEditor } from "../../ui/pairs-editor";
import { PrefixField } from "../../ui/prefix-field";
import { RulePreview } from "./lifecycle-preview";
import type { SaveRule } from "./rule-list";
import { TransitionsEditor } from "./transitions-editor";

type NumberField =
  "largerThan" | "smallerThan" | "expireDays" | "deletedDays" | "noncurrentDays" | "noncurrentKept" | "abortDays";

interface Props {
  bucket: string;
  stored?: LifecycleRule;
  mayPreview: boolean;
  save: SaveRule<LifecycleRule>;
}

/** A lower bound of zero bytes spares only empty objects. */
function expiresEverything(rule: LifecycleRule): boolean {
  const filtered = rule.prefix || rule.tags.length > 0 || Number(rule.largerThan) > 0 || rule.smallerThan;
  return rule.enabled && !filtered && Boolean(rule.expireDays || rule.expireDate);
}

export function LifecycleDialog({ bucket, stored, mayPreview, save }: Props) {
  const [rule, setRule] = useState(stored ?? emptyRule());
  // A preview is shown only while it describes the rule in the form.
  const [previewed, setPreviewed] = useState<LifecycleRule>();
  const [typed, setTyped] = useState("");
  const sweeping = expiresEverything(rule);
  const change = (changes: Partial<LifecycleRule>) => setRule({ ...rule, ...changes });
  const number = (field: NumberField, label: string, hint?: string) => (
    <TextField
      label={label}
      hint={hint}
      type="number"
      min={0}
      value={rule[field]}
      onChange={(value) => change({ [field]: value })}
    />
  );
  const keptHint = rule.noncurrentDays
    ? "These are kept regardless of their age."
    : "Without a number of days, all other older versions are deleted, regardless of their age.";
  const preview = mayPreview && (
    <Button icon={mdiEyeOutline} onClick={() => setPreviewed(rule)}>
      Preview
    </Button>
  );
  return (
    <FormDialog
      title={stored ? "Edit lifecycle rule" : "Add a lifecycle rule"}
      wide
      submit="Save rule"
      danger={sweeping}
      disabled={sweeping && typed !== bucket}
      actions={preview}
      onSubmit={() => save(stored, rule)}
    >
      <div class="columns">
        <TextField label="Name" required value={rule.id} onChange={(id) => change({ id })} />
        <PrefixField initial={rule.prefix} onChange={(prefix) => change({ prefix })} />
      </div>
      <details open={Boolean(stored && (stored.tags.length > 0 || stored.largerThan || stored.smallerThan))}>
        <summary>Filter by size and tags</summary>
        <div class="stack">
          <div class="columns">
            {number("largerThan", "Larger than (bytes)")}
            {number("smallerThan", "Smaller than (bytes)")}
          </div>
          <PairsEditor noun="tag" pairs={rule.tags} onChange={(tags) => change({ tags })} />
        </div>
      </details>
      <div class="columns">
        {number("expireDays", "Expire objects after (days)")}
        {number("abortDays", "Abort incomplete uploads after (days)")}
      </div>
      {stored?.expireDate && (
        <TextField
          label="Expire objects on (midnight UTC)"
          value={rule.expireDate}
          onChange={(expireDate) => change({ expireDate })}
        />
      )}
      {stored?.expireAllVersions && (
        <Checkbox
          label="Permanently delete all versions of an object that expires"
          value={rule.expireAllVersions}
          onChange={(expireAllVersions) => change({ expireAllVersions })}
        />
      )}
      {stored?.deletedDays && number("deletedDays", "Delete all versions of deleted objects after (days)")}
      <div class="columns">
        {number("noncurrentDays", "Delete older versions after (days)")}
        {number("noncurrentKept", "Older versions to keep", keptHint)}
      </div>
      <details open={Boolean(stored && stored.transitions.length + stored.noncurrentTransitions.length > 0)}>
        <summary>Move to other storage classes</summary>
        <div class="stack">
          <TransitionsEditor
            subject="objects"
            transitions={rule.transitions}
            onChange={(transitions) => change({ transitions })}
          />
          <TransitionsEditor
            subject="older versions"
            transitions={rule.noncurrentTransitions}
            onChange={(noncurrentTransitions) => change({ noncurrentTransitions })}
          />
        </div>
      </details>
      <Checkbox
        label="Remove delete markers that have no versions left"
        value={rule.expireMarkers}
        onChange={(expireMarkers) => change({ expireMarkers })}
      />
      <Checkbox label="The rule is enabled" value={rule.enabled} onChange={(enabled) => change({ enabled })} />
      {sweeping && (
        <>
          <Notice tone="warn">
            This rule has no filter. It expires every object in {bucket}, including those that are already stored.
          </Notice>
          <TextField label="Type the name of the bucket to confirm" value={typed} onChange={setTyped} />
        </>
      )}
      {previewed === rule && <RulePreview bucket={bucket} rule={rule} />}
    </FormDialog>
  );
}
