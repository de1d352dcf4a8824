// The history of one key.

import { mdiDeleteOutline, mdiDeleteRestore, mdiHistory, mdiRestore, mdiTrayArrowDown } from "@mdi/js";
import { useState } from "preact/hooks";
import { copyObject } from "../../api/copy";
import { download } from "../../api/links";
import { type Entry, listHistory } from "../../api/listing";
import { deleteObject, isConflict, type ObjectRef } from "../../api/objects";
import { unchangedSince, undelete } from "../../api/versions";
import { formatBytes, formatCount, formatTimeExact } from "../../lib/format";
import { useLoad } from "../../lib/use-load";
import { FormDialog, openDialog } from "../../ui/dialog";
import { Checkbox } from "../../ui/fields";
import { Card } from "../../ui/layout";
import { Menu, type MenuItem } from "../../ui/menu";
import { Badge } from "../../ui/notice";
import { Pager, usePaging } from "../../ui/pager";
import { Empty, Loaded } from "../../ui/states";
import { Table } from "../../ui/table";
import { toast, toastError } from "../../ui/toast";
import { objectLink } from "../links";
import { findNullVersions, LossNotice, useConsequences } from "../objects/versioning";
import type { ObjectRights } from "./rights";

const PAGE_VERSIONS = 50;

const timeOf = (version: Entry) => formatTimeExact(version.modified as Date);

function DeleteVersionDialog(props: { object: ObjectRef; version: Entry; mayBypass: boolean; onDeleted: () => void }) {
  const [bypass, setBypass] = useState(false);
  return (
    <FormDialog
      title="Delete this version?"
      submit="Delete permanently"
      danger
      onSubmit={() => deleteObject(props.object, { ...unchangedSince(props.version), bypass }).then(props.onDeleted)}
    >
      <p>This deletes the version of {timeOf(props.version)}. It cannot be undone.</p>
      {props.mayBypass && <Checkbox label="Bypass governance retention" value={bypass} onChange={setBypass} />}
    </FormDialog>
  );
}

function RestoreDialog(props: {
  object: ObjectRef;
  version: Entry;
  current: Entry | undefined;
  onRestored: () => void;
}) {
  const { object, version, current } = props;
  const { bucket, key } = object;
  const losses = useConsequences(bucket, async (versioning, signal) =>
    versioning === "Suspended" && version.versionId !== "null" ? findNullVersions(bucket, [version], signal) : [],
  );
  const versioned = losses.versioning === "Enabled";
  const submit = async () => {
    await losses.confirm();
    await copyObject(
      { ...object, bytes: version.bytes, etag: version.etag ?? "" },
      { bucket, key },
      // Without versioning, the copy would destroy an object that was stored after the list had been read.
      { storageClass: version.storageClass, replaces: versioned ? undefined : current?.etag || null },
    ).catch((error) => {
      throw isConflict(error) ? new Error("Not restored, because the object has changed; reload the page.") : error;
    });
    props.onRestored();
  };
  return (
    <FormDialog title="Restore this version?" submit="Restore" disabled={!losses.data} onSubmit={submit}>
      <p>
        A copy of the version of {timeOf(version)} becomes the current one.
        {versioned && " All existing versions are kept."}
        {losses.versioning === "unknown" && " Unless versioning is enabled, it replaces the version with the ID null."}
      </p>
      <Loaded of={losses}>{(found) => <LossNotice losses={found} />}</Loaded>
    </FormDialog>
  );
}

interface Props {
  object: ObjectRef;
  may: ObjectRights;
  lockEnabled: boolean;
  onChange: () => void;
}

function versionActions(
  { object: { bucket, key }, may, lockEnabled, onChange }: Props,
  version: Entry,
  current: Entry | undefined,
): (MenuItem | false)[] {
  const object = { bucket, key, versionId: version.versionId };
  const isMarker = version.kind === "deleted";
  const done = (text: string) => () => {
    toast(text);
    onChange();
  };
  const askRestore = () =>
    openDialog(
      <RestoreDialog object={object} version={version} current={current} onRestored={done("Version restored")} />,
    );
  const askDelete = () =>
    openDialog(
      <DeleteVersionDialog
        object={object}
        version={version}
        mayBypass={may.bypass && lockEnabled}
        onDeleted={done("Version deleted")}
      />,
    );
  const bringBack = () => undelete(bucket, key).then(done("Object undeleted"), toastError);
  return [
    !isMarker &&
      may.readVersion && { label: "Download", icon: mdiTrayArrowDown, run: () => download(object).catch(toastError) },
    !isMarker &&
      !version.latest &&
      may.readVersion &&
      may.write && { label: "Restore", icon: mdiRestore, run: askRestore },
    may.deleteVersion &&
      isMarker &&
      version.latest === true && { label: "Undelete", icon: mdiDeleteRestore, run: bringBack },
    may.deleteVersion && { label: "Delete permanently", icon: mdiDeleteOutline, danger: true, run: askDelete },
  ];
}

export function Versions(props: Props) {
  const { bucket, key } = props.object;
  const paging = usePaging(...useState<string>());
  const { cursor } = paging;
  const history = useLoad(
    async (signal) => {
      const page = await listHistory({ bucket, prefix: key, limit: PAGE_VERSIONS, cursor, signal });
      const first = cursor ? await listHistory({ bucket, prefix: key, limit: 1, signal }) : page;
      return { ...page, current: first.entries[0] };
    },
    [cursor],
  );
  const onChange = () => {
    history.reload();
    props.onChange();
  };
  const title = (version: Entry) => (
    <div class="row">
      {version.kind === "object" && props.may.readVersion ? (
        <a class="entry" href={objectLink(bucket, key, { version: version.versionId })}>
          {timeOf(version)}
        </a>
      ) : (
        timeOf(version)
      )}
      {version.kind === "deleted" && <Badge tone="warn">Delete marker</Badge>}
      {version.latest && <Badge tone="good">Current</Badge>}
    </div>
  );
  return (
    <Card flush>
      <Loaded of={history}>
        {({ entries, next, current }) =>
          entries.length === 0 && !cursor ? (
            <Empty icon={mdiHistory} title="No versions">
              No version of this key exists.
            </Empty>
          ) : (
            <>
              <Table
                label="Versions"
                rows={entries}
                rowKey={(version) => version.versionId ?? ""}
                columns={[
                  { title: "Written", kind: "main", cell: title },
                  {
                    title: "Version ID",
                    optional: true,
                    cell: (version) => <code class="muted">{version.versionId}</code>,
                  },
                  {
                    title: "Size",
                    kind: "number",
                    cell: (version) => version.kind === "object" && formatBytes(version.bytes),
                  },
                  {
                    title: "Actions",
                    kind: "control",
                    cell: (version) => (
                      <Menu
                        label={`Actions for version ${version.versionId}`}
                        items={versionActions({ ...props, onChange }, version, current)}
                      />
                    ),
                  },
                ]}
              />
              <Pager paging={paging} next={next} summary={formatCount(entries.length, "version")} />
            </>
          )
        }
      </Loaded>
    </Card>
  );
}
