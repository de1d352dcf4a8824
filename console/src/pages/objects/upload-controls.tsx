import { mdiFileOutline, mdiFolderOutline, mdiFolderPlusOutline, mdiLinkVariant, mdiTrayArrowUp } from "@mdi/js";
import { useCallback, useRef } from "preact/hooks";
import { Button } from "../../ui/button";
import { openDialog } from "../../ui/dialog";
import { Menu } from "../../ui/menu";
import { toastError } from "../../ui/toast";
import { DropZone } from "../../uploads/drop-zone";
import { filesOfInput } from "../../uploads/pick-files";
import { enqueue, type PickedFile } from "../../uploads/queue";
import { FolderDialog } from "./folder-dialog";
import { LinkDialog } from "./link-dialog";

/** The ways to add objects to a folder. */
export function UploadControls({ bucket, folder }: { bucket: string; folder: string }) {
  const files = useRef<HTMLInputElement>(null);
  const directory = useRef<HTMLInputElement>(null);
  const upload = useCallback((picked: PickedFile[]) => enqueue(bucket, folder, picked), [bucket, folder]);
  const chosen = (event: Event) =>
    filesOfInput(event.currentTarget as HTMLInputElement)
      .then(upload)
      .catch(toastError);
  return (
    <>
      <Button icon={mdiFolderPlusOutline} onClick={() => openDialog(<FolderDialog bucket={bucket} parent={folder} />)}>
        New folder
      </Button>
      <Menu
        label="Upload"
        icon={mdiTrayArrowUp}
        primary
        items={[
          { label: "Files", icon: mdiFileOutline, run: () => files.current?.click() },
          { label: "Folder", icon: mdiFolderOutline, run: () => directory.current?.click() },
          {
            label: "Create an upload link",
            icon: mdiLinkVariant,
            run: () => openDialog(<LinkDialog purpose="upload" object={{ bucket, key: folder }} />),
          },
        ]}
      />
      <input ref={files} type="file" multiple hidden onChange={chosen} />
      <input ref={directory} type="file" {...{ webkitdirectory: true }} hidden onChange={chosen} />
      <DropZone destination={`${bucket}/${folder}`} onFiles={upload} />
    </>
  );
}
