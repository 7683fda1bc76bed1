/** When a metric was last read, as the cell of a table. */

import { Code } from "../parts/basics.tsx";
import { formatTime } from "../text/time.ts";
import type { Uses } from "./usage.ts";

/** Selectors of dashboards can list hundreds of names. The title has all of it. */
const MAX_SELECTOR = 60;

export function LastUse({ uses, name }: { uses?: Uses; name: string }) {
  if (!uses) return null;
  const use = uses.of(name);
  if (!use) return <>none</>;
  const { lastQuery, selector } = use;
  return (
    <>
      <time>{formatTime(Math.round(lastQuery), false)}</time>
      {selector && (
        <span class="quiet" title={selector}>
          {" by "}
          <Code text={selector.length > MAX_SELECTOR ? `${selector.slice(0, MAX_SELECTOR)}…` : selector} />
        </span>
      )}
    </>
  );
}
