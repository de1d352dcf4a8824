// The objects of one folder.

import { mdiFolderOpenOutline, mdiMagnify, mdiRefresh, mdiSigma, mdiTrayArrowDown, mdiTrayArrowUp } from "@mdi/js";
import { useLayoutEffect, useState } from "preact/hooks";
import type { Versioning } from "../../api/buckets";
import { isDenied } from "../../api/errors";
import { useRights } from "../../api/permissions";
import { formatCount } from "../../lib/format";
import { parentOf, splitPrefix } from "../../lib/keys";
import { isSame } from "../../lib/merge";
import { link, navigate } from "../../lib/router";
import { useGlobalRights } from "../../shell/global-rights";
import { Button, IconButton } from "../../ui/button";
import { openDialog } from "../../ui/dialog";
import { Checkbox } from "../../ui/fields";
import { Breadcrumbs, Card } from "../../ui/layout";
import { Pager, usePaging } from "../../ui/pager";
import { Empty, Loaded, Loading } from "../../ui/states";
import { BY_NAME } from "../../ui/table";
import { folderCrumbs } from "../links";
import { actionsFor, openSizeDialog } from "./actions";
import { ArchiveDialog } from "./archive-dialog";
import { ObjectTable, rowId } from "./object-table";
import { PrefixSearch } from "./prefix-search";
import { Shortcuts } from "./shortcuts";
import { UploadControls } from "./upload-controls";
import { keyIn, type Row, useListing, type View } from "./use-listing";

function viewOf(bucket: string, query: URLSearchParams): View {
  const [folder, rest] = splitPrefix(query.get("prefix") ?? "");
  const search = rest + (query.get("search") ?? "");
  return { bucket, folder, search, deleted: query.has("deleted"), cursor: query.get("page") ?? undefined };
}

function hrefOf({ bucket, folder, search, deleted, cursor }: View): string {
  return link(["buckets", bucket], { prefix: folder, search, deleted: deleted ? "1" : undefined, page: cursor });
}

function NoObjects({ view, mayUpload }: { view: View; mayUpload: boolean }) {
  if (view.search) {
    return (
      <Empty icon={mdiMagnify} title="No matches">
        No name in this folder starts with “{view.search}”. The search is case-sensitive.
      </Empty>
    );
  }
  return (
    <Empty icon={mdiFolderOpenOutline} title={`This ${view.folder ? "folder" : "bucket"} is empty`}>
      {mayUpload && "Drop files or folders here, or choose Upload."}
    </Empty>
  );
}

export function ObjectBrowser(props: { bucket: string; query: URLSearchParams; versioning: Versioning | undefined }) {
  const { bucket, versioning } = props;
  const view = viewOf(bucket, props.query);
  const { folder } = view;
  const listing = useListing(view);
  const rights = useRights(
    { upload: "s3:PutObject", deleteVersions: "s3:DeleteObjectVersion" },
    { bucket, key: keyIn(folder) },
  );
  const may = rights.data;
  const mayListVersions = useRights({ list: "s3:ListBucketVersions" }, { bucket, prefix: folder }).data?.list;
  const paging = usePaging(view.cursor, (cursor) => navigate(hrefOf({ ...view, cursor })));
  const change = (changes: Partial<View>) => hrefOf({ ...view, cursor: undefined, ...changes });
  const folderHref = (prefix: string) => change({ folder: prefix, search: "" });

  const [sorting, setSorting] = useState(BY_NAME);
  const [selectedIds, setSelectedIds] = useState<string[]>([]);
  useLayoutEffect(() => setSelectedIds([]), [hrefOf(view)]);
  const selected = listing.data?.rows.filter((row) => selectedIds.includes(rowId(row))) ?? [];
  const mayDeleteVersions = Boolean(may?.deleteVersions && mayListVersions);
  const siteIsReadOnly = Boolean(useGlobalRights().readOnly);
  const actions = (rows: Row[]) =>
    actionsFor({ bucket, folder, versioning, mayDeleteVersions, siteIsReadOnly, onChange: listing.reload }, rows);

  const unlisted = !listing.data && isDenied(listing.error) && !view.search && !view.deleted;
  const downloadFolder = () =>
    openDialog(
      <ArchiveDialog
        bucket={bucket}
        folder={parentOf(folder)}
        selection={[{ kind: "folder", key: folder, bytes: 0 }]}
      />,
    );
  const path = (
    <div class="toolbar path">
      <Breadcrumbs label="Folder" crumbs={folderCrumbs(bucket, folder, folderHref)} />
      <div class="row">
        <IconButton icon={mdiRefresh} label="Reload" onClick={listing.reload} />
        {folder && Boolean(listing.data?.rows.length) && (
          <IconButton
            icon={mdiSigma}
            label="Calculate the size of this folder"
            onClick={() => openSizeDialog(bucket, [{ kind: "folder", key: folder, bytes: 0 }], versioning)}
          />
        )}
        {listing.data?.rows.some((row) => row.mayRead) && (
          <IconButton
            icon={mdiTrayArrowDown}
            label={`Download this ${folder ? "folder" : "bucket"}`}
            onClick={downloadFolder}
          />
        )}
        {may?.upload && <UploadControls bucket={bucket} folder={folder} />}
      </div>
    </div>
  );
  // Without the right to list, uploading is the purpose of the page, not a failure.
  if (unlisted && (may ? may.upload : rights.error === undefined)) {
    return (
      <Card flush>
        {path}
        {may ? (
          <Empty icon={mdiTrayArrowUp} title="Upload files here">
            Drop files or folders here, or choose Upload. Your permissions do not include listing what is stored.
          </Empty>
        ) : (
          <Loading />
        )}
      </Card>
    );
  }
  return (
    <Card flush>
      {path}
      {selected.length > 0 ? (
        <div class="toolbar">
          <strong class="selection">{selected.length} selected</strong>
          <div class="row">
            {actions(selected).map(({ label, icon, run }) => (
              <Button key={label} icon={icon} onClick={run}>
                {label}
              </Button>
            ))}
          </div>
        </div>
      ) : (
        <div class="toolbar">
          <PrefixSearch
            key={folder}
            value={view.search}
            onSearch={(search) => navigate(change({ search }), { replace: true })}
          />
          {(view.deleted || (mayListVersions && versioning !== "Off")) && (
            <Checkbox
              label="Show deleted objects"
              value={view.deleted}
              onChange={(deleted) => navigate(change({ deleted }))}
            />
          )}
        </div>
      )}
      <Loaded of={listing}>
        {({ rows, next, shortcuts }) => {
          if (shortcuts) return <Shortcuts bucket={bucket} prefixes={shortcuts} />;
          const paged = (view.cursor ?? next) !== undefined;
          if (rows.length === 0 && !paged) return <NoObjects view={view} mayUpload={may?.upload ?? false} />;
          return (
            <>
              {paged && !isSame(sorting, BY_NAME) && (
                <p class="toolbar hint" role="status">
                  Only the {formatCount(rows.length, "item")} on this page {rows.length === 1 ? "is" : "are"} sorted.
                  Pages always follow the order of names.
                </p>
              )}
              <ObjectTable
                bucket={bucket}
                folder={folder}
                rows={rows}
                folderHref={folderHref}
                sorting={sorting}
                onSort={setSorting}
                selected={selected}
                onSelect={(chosen) => setSelectedIds(chosen.map(rowId))}
                actionsFor={actions}
              />
              <Pager
                paging={paging}
                next={next}
                summary={`${formatCount(rows.length, "item")}${paged ? " on this page" : ""}`}
              />
            </>
          );
        }}
      </Loaded>
    </Card>
  );
}
