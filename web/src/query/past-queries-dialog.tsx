/** Earlier and marked queries. */

import { useState } from "preact/hooks";

import { Wrapped } from "../parts/basics.tsx";
import { Dialog } from "../parts/dialog.tsx";
import { markFavourite, pastQueries } from "./past-queries.ts";

export function PastQueriesDialog({ current, use, close }: { current: string; use: (expression: string) => void; close: () => void }) {
  const [past, show] = useState(pastQueries);
  const isMarked = past.favourites.includes(current);
  const mark = (expression: string, marked: boolean) => {
    markFavourite(expression, marked);
    show(pastQueries());
  };
  const list = (title: string, expressions: string[], isRemovable: boolean) =>
    expressions.length > 0 && (
      <>
        <b>{title}</b>
        {expressions.map((expression) => (
          <span key={expression} class="past">
            <button type="button" class="plain code" onClick={() => use(expression)}>
              <Wrapped text={expression} />
            </button>
            {isRemovable && (
              <button type="button" class="plain" aria-label={`Remove ${expression}`} onClick={() => mark(expression, false)}>
                ×
              </button>
            )}
          </span>
        ))}
      </>
    );
  return (
    <Dialog label="History" close={close}>
      <div class="past-queries">
        {current.trim() && (
          <button type="button" onClick={() => mark(current, !isMarked)}>
            {isMarked ? "Remove this query from the favourites" : "Add this query to the favourites"}
          </button>
        )}
        {list("Favourites", past.favourites, true)}
        {list("Recent", past.recent, false)}
        {past.recent.length + past.favourites.length === 0 && <span class="quiet">No queries yet.</span>}
      </div>
    </Dialog>
  );
}
