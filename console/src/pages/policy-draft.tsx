// The text in a policy editor. Saving never replaces a policy that the user has not seen: that could drop a Deny.

import { useState } from "preact/hooks";
import { Button } from "../ui/button";
import { CodeField } from "../ui/fields";
import { useUnsaved } from "../ui/use-unsaved";

interface Storage {
  /** The empty text stands for no policy, in both functions. */
  read: () => Promise<string>;
  write: (text: string) => Promise<void>;
}

export function usePolicyDraft(loaded: string, { read, write }: Storage) {
  const [text, setText] = useState(loaded);
  /** The stored policy as the user last saw it. */
  const [stored, setStored] = useState(loaded);
  const [inConflict, setInConflict] = useState(false);
  /** Counts the times that the user gave up the draft. A Form with this key forgets its error then. */
  const [discards, setDiscards] = useState(0);
  useUnsaved(text !== stored);

  const save = async (policy: string) => {
    const current = await read();
    if (current !== stored) {
      setStored(current);
      setInConflict(true);
      throw new Error(
        `Someone else has ${current ? "changed" : "deleted"} this policy since you opened it. Nothing was saved, and your text is still in the editor.`,
      );
    }
    await write(policy);
    // The server may lay the text out differently. The new policy can also deny reading it.
    const saved = await read().catch(() => policy);
    setStored(saved);
    setText((typed) => (typed === text ? saved : typed));
    setInConflict(false);
  };
  /** Applies `change` to the policy that is stored now, and drops the draft. */
  const amend = async (change: (current: string) => string) => {
    const policy = change(await read());
    await write(policy);
    const saved = await read().catch(() => policy);
    setStored(saved);
    setText(saved);
    setInConflict(false);
  };
  const discard = () => {
    setText(stored);
    setInConflict(false);
    setDiscards(discards + 1);
  };
  return {
    text,
    setText,
    stored,
    save,
    amend,
    formKey: discards,
    submit: inConflict ? "Overwrite with my version" : "Save policy",
    discardButton: inConflict && <Button onClick={discard}>Discard my changes</Button>,
    storedField: inConflict && stored && (
      <CodeField label="Policy that is stored now" value={stored} onChange={() => {}} disabled />
    ),
  };
}
