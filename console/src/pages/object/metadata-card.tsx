import { mdiPencilOutline } from "@mdi/js";
import { useState } from "preact/hooks";
import { copyObject } from "../../api/copy";
import { headObject, isConflict, type ObjectInfo } from "../../api/objects";
import { mergePairs, useConflictCheck } from "../../lib/merge";
import { IconButton } from "../../ui/button";
import { FormDialog, openDialog } from "../../ui/dialog";
import { TextField } from "../../ui/fields";
import { Card, Facts } from "../../ui/layout";
import { type Pair, PairsEditor } from "../../ui/pairs-editor";
import { Loaded } from "../../ui/states";
import { toast } from "../../ui/toast";
import { findNullVersions, LossNotice, useConsequences } from "../objects/versioning";

const EDITED_HEADERS = ["Content-Type", "Cache-Control", "Content-Disposition", "Content-Encoding"];

/** The names become HTTP header names, which the browser would reject or merge. */
function checkNames(metadata: Pair[]): void {
  const seen = new Set<string>();
  for (const [name] of metadata) {
    if (!/^[\w!#$%&'*+.^`|~-]+$/.test(name))
      throw new Error(`Cannot use the name “${name}”: use ASCII letters, digits and hyphens.`);
    if (seen.has(name.toLowerCase()))
      throw new Error(`Cannot use the name “${name}” twice; names are not case-sensitive.`);
    seen.add(name.toLowerCase());
  }
}

function MetadataDialog({ object, onSaved }: { object: ObjectInfo; onSaved: () => void }) {
  const [headers, setHeaders] = useState(object.headers);
  const [metadata, setMetadata] = useState(object.metadata);
  const checkConflicts = useConflictCheck();
  const { bucket, key, bytes } = object;
  const hasId = object.version !== undefined && object.version !== "null";
  const losses = useConsequences(bucket, async (versioning, signal) =>
    versioning === "Suspended" && hasId ? findNullVersions(bucket, [{ kind: "object", key, bytes }], signal) : [],
  );
  const submit = async () => {
    checkNames(metadata);
    await losses.confirm();
    // The ETag, which the copy is conditional on, does not cover the metadata.
    const current = await headObject(object);
    const filled = Object.entries(headers).filter(([, value]) => value);
    const system = mergePairs(Object.entries(object.headers), filled, Object.entries(current.headers));
    const custom = mergePairs(object.metadata, metadata, current.metadata);
    checkConflicts([...system.conflicts, ...custom.conflicts]);
    const attributes = { headers: Object.fromEntries(system.merged), metadata: custom.merged };
    await copyObject(
      object,
      { bucket, key },
      { attributes, storageClass: current.storageClass, replaces: object.etag },
    ).catch((error) => {
      throw isConflict(error)
        ? new Error("Not saved, because the object has been replaced or deleted; reload the page.")
        : error;
    });
    toast("Metadata saved");
    onSaved();
  };
  return (
    <FormDialog title="Edit metadata" submit="Save" disabled={!losses.data} onSubmit={submit}>
      <div class="columns">
        {EDITED_HEADERS.map((name) => (
          <TextField
            key={name}
            label={name}
            value={headers[name] ?? ""}
            onChange={(value) => setHeaders({ ...headers, [name]: value })}
          />
        ))}
      </div>
      <PairsEditor noun="field" pairs={metadata} onChange={setMetadata} />
      <p class="hint">
        Saving copies the object onto itself. The copy has a new modification time and keeps the tags, but not the ACL,
        retention or legal hold.
      </p>
      <Loaded of={losses}>{(found) => <LossNotice losses={found} />}</Loaded>
    </FormDialog>
  );
}

export function MetadataCard({
  object,
  mayEdit,
  onSaved,
}: {
  object: ObjectInfo;
  mayEdit: boolean;
  onSaved: () => void;
}) {
  const edit = () => openDialog(<MetadataDialog object={object} onSaved={onSaved} />);
  const facts = [...Object.entries(object.headers), ...object.metadata];
  return (
    <Card
      title="Metadata"
      actions={mayEdit && <IconButton icon={mdiPencilOutline} label="Edit metadata" onClick={edit} />}
    >
      {facts.length > 0 ? <Facts facts={facts} /> : <p class="muted">No metadata.</p>}
    </Card>
  );
}
