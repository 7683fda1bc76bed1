/** A modal dialog, which is open while it is rendered. */

import type { ComponentChildren } from "preact";
import { useEffect, useRef } from "preact/hooks";

/** `header` replaces the label at the top. */
export function Dialog(props: { label: string; header?: ComponentChildren; class?: string; close: () => void; children: ComponentChildren }) {
  const dialog = useRef<HTMLDialogElement>(null);
  useEffect(() => dialog.current?.showModal(), []);
  return (
    <dialog ref={dialog} onClose={props.close} class={props.class} aria-label={props.label}>
      <header>
        {props.header ?? <b>{props.label}</b>}
        <button type="button" onClick={() => dialog.current?.close()}>
          Close
        </button>
      </header>
      {props.children}
    </dialog>
  );
}
