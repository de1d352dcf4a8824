import { mdiFileQuestionOutline, mdiLinkVariant, mdiTrayArrowDown } from "@mdi/js";
import { hasStatus } from "../../api/errors";
import { download } from "../../api/links";
import { headObject, type ObjectInfo, type ObjectRef } from "../../api/objects";
import { nameOf, parentOf } from "../../lib/keys";
import { navigate } from "../../lib/router";
import { useLoad } from "../../lib/use-load";
import { useGlobalRights } from "../../shell/global-rights";
import { NotFound } from "../../shell/not-found";
import { Button, LinkButton } from "../../ui/button";
import { openDialog } from "../../ui/dialog";
import { Card, Page, Tabs } from "../../ui/layout";
import { Menu } from "../../ui/menu";
import { Empty, Loaded } from "../../ui/states";
import { toastError } from "../../ui/toast";
import type { BucketState } from "../buckets/bucket-state";
import { BUCKETS_CRUMB, folderCrumbs, folderLink, objectLink } from "../links";
import { actionsFor } from "../objects/actions";
import { LinkDialog } from "../objects/link-dialog";
import { SnapshotNotice } from "../snapshots/snapshot-page";
import { Overview } from "./overview";
import { askObjectRights, type ObjectRights } from "./rights";
import { Shards } from "./shards";
import { Versions } from "./versions";

/** null: there is no such object, or the version is a delete marker (405). */
function findObject(object: ObjectRef, signal: AbortSignal): Promise<ObjectInfo | null> {
  return headObject(object, signal).catch((error) =>
    hasStatus(error, 404) || hasStatus(error, 405) ? null : Promise.reject(error),
  );
}

function Actions({
  object,
  may,
  state,
  reload,
}: {
  object: ObjectInfo;
  may: ObjectRights;
  state: BucketState;
  reload: () => void;
}) {
  const { bucket, key, bytes, etag } = object;
  const folder = parentOf(key);
  const context = {
    bucket,
    folder,
    versioning: state.versioning,
    mayDeleteVersions: may.deleteVersion && may.listVersions,
    siteIsReadOnly: Boolean(useGlobalRights().readOnly),
    onChange: (removed: boolean) => (removed ? navigate(folderLink(bucket, folder)) : reload()),
  };
  const more = actionsFor(context, [{ kind: "object", key, bytes, etag, mayRead: true, mayDelete: may.delete }]);
  return (
    <>
      <Button icon={mdiLinkVariant} onClick={() => openDialog(<LinkDialog purpose="share" object={object} />)}>
        Share
      </Button>
      <Button icon={mdiTrayArrowDown} variant="primary" onClick={() => download(object).catch(toastError)}>
        Download
      </Button>
      {!object.versionId && (
        <Menu label="More actions" items={more.filter(({ label }) => label !== "Download" && label !== "Share")} />
      )}
    </>
  );
}

export function ObjectPage({ object, tab, state }: { object: ObjectRef; tab: string | undefined; state: BucketState }) {
  const { bucket, key, versionId: version } = object;
  const rights = useLoad((signal) => askObjectRights(bucket, key, signal), []);
  const found = useLoad((signal) => findObject(object, signal), [version]);
  const may = rights.data;
  const href = (name?: string) => objectLink(bucket, key, { version, tab: name });
  const hasVersions = may?.listVersions === true && state.versioning !== "Off";
  const hasShards = useGlobalRights().inspectData && !state.snapshot && !version && found.data !== null;
  if (!key) return <NotFound />;

  const missing = (
    <Card flush>
      <Empty
        icon={mdiFileQuestionOutline}
        title="This object does not exist"
        action={hasVersions && <LinkButton href={href("versions")}>Show versions</LinkButton>}
      >
        It may have been deleted or moved.
      </Empty>
    </Card>
  );
  const content = (allowed: ObjectRights) => {
    const common = { may: allowed, lockEnabled: state.lock !== undefined, onChange: found.reload };
    if (tab === "shards") return <Shards bucket={bucket} objectKey={key} />;
    if (tab === "versions") return <Versions object={object} {...common} />;
    return <Loaded of={found}>{(info) => (info ? <Overview object={info} {...common} /> : missing)}</Loaded>;
  };
  return (
    <Page
      title={nameOf(key)}
      crumbs={[BUCKETS_CRUMB, ...folderCrumbs(bucket, parentOf(key))]}
      actions={found.data && may && <Actions object={found.data} may={may} state={state} reload={found.reload} />}
    >
      {state.snapshot && <SnapshotNotice snapshot={state.snapshot} />}
      <Tabs
        label="Object"
        current={href(tab)}
        tabs={[
          { text: "Overview", href: href() },
          hasVersions && { text: "Versions", href: href("versions") },
          hasShards && { text: "Shards", href: href("shards") },
        ]}
      />
      <Loaded of={rights}>{content}</Loaded>
    </Page>
  );
}
