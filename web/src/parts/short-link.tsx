/** A button that makes a short link to a view. The link is shown, since browsers may refuse to copy after a request. */

import { useState } from "preact/hooks";

import { root, submit } from "../api/client.ts";
import { CopyButton, Failure, Wrapped } from "./basics.tsx";

/** `target` is a page with its parameters. */
export function ShortLink({ target }: { target: string }) {
  const [made, show] = useState<{ target: string; link?: string; error?: Error }>();
  const make = () =>
    submit<string>("links", { target }).then(
      (path) => show({ target, link: new URL(path, root).href }),
      (error) => show({ target, error }),
    );
  const { link, error } = made?.target === target ? made : {};
  return link ? (
    <>
      <a href={link}>
        <Wrapped text={link} />
      </a>
      <CopyButton text={() => link}>Copy</CopyButton>
    </>
  ) : (
    <>
      <button type="button" onClick={make}>
        Short link
      </button>
      <Failure error={error} />
    </>
  );
}
