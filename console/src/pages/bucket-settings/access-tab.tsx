import { useState } from "preact/hooks";
import { BLOCK_FLAGS, type BlockFlag, getPublicAccessBlock, setPublicAccessBlock } from "../../api/public-access";
import { mergeSet } from "../../lib/merge";
import { useLoad } from "../../lib/use-load";
import { Checkbox } from "../../ui/fields";
import { Form } from "../../ui/form";
import { Card } from "../../ui/layout";
import { Loaded } from "../../ui/states";
import { toast } from "../../ui/toast";
import type { BucketProps } from "../buckets/bucket-state";
import { PolicyCard } from "./policy-card";

const FLAG_LABELS: Record<BlockFlag, string> = {
  BlockPublicPolicy: "Reject new public policies",
  RestrictPublicBuckets: "Ignore public access in the existing policy",
  BlockPublicAcls: "Reject new public ACLs",
  IgnorePublicAcls: "Ignore existing public ACLs",
};

const FLAG_HINTS: Partial<Record<BlockFlag, string>> = {
  RestrictPublicBuckets:
    "This stops only anonymous clients. Every signed-in user keeps the access that the policy gives to everyone.",
};

function BlockForm({ bucket, state: { may }, reload, stored }: BucketProps & { stored: BlockFlag[] }) {
  const [before, setBefore] = useState(stored);
  const [flags, setFlags] = useState(stored);
  const submit = async () => {
    const merged = mergeSet(before, flags, await getPublicAccessBlock(bucket));
    await setPublicAccessBlock(bucket, merged);
    setBefore(merged);
    setFlags(merged);
    const asShown = BLOCK_FLAGS.every((flag) => merged.includes(flag) === flags.includes(flag));
    toast(asShown ? "Settings saved" : "Settings saved; changes that someone else made were kept");
    reload();
  };
  return (
    <Form submit={may.setBlock ? "Save" : undefined} onSubmit={submit}>
      {BLOCK_FLAGS.map((flag) => (
        <Checkbox
          key={flag}
          label={FLAG_LABELS[flag]}
          hint={FLAG_HINTS[flag]}
          disabled={!may.setBlock}
          value={flags.includes(flag)}
          onChange={(on) => setFlags(on ? [...flags, flag] : flags.filter((one) => one !== flag))}
        />
      ))}
    </Form>
  );
}

function BlockCard(props: BucketProps) {
  const block = useLoad((signal) => getPublicAccessBlock(props.bucket, signal), []);
  return (
    <Card title="Block public access" description="Safeguards against making the bucket public by mistake.">
      <Loaded of={block}>{(stored) => <BlockForm {...props} stored={stored} />}</Loaded>
    </Card>
  );
}

export function AccessTab(props: BucketProps) {
  return (
    <div class="stack">
      {props.state.may.getPolicy && <PolicyCard {...props} />}
      {props.state.may.getBlock && <BlockCard {...props} />}
    </div>
  );
}
