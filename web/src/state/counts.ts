/** The numbers of the page that is shown. The menu prefers them to its own, which may be older. */

import { useEffect, useState } from "preact/hooks";

export interface Counts {
  firing: number;
  down: number;
  silent: number;
  problems: number;
}

const changed = new EventTarget();
let shown: Partial<Counts> = {};

function publish(change: Partial<Counts>): void {
  shown = { ...shown, ...change };
  changed.dispatchEvent(new Event("change"));
}

/** Gives the menu a number while the page is shown. */
export function usePublishedCount(name: keyof Counts, value: number | undefined): void {
  useEffect(() => publish({ [name]: value }), [value]);
  useEffect(() => () => publish({ [name]: undefined }), []);
}

export function useCountsOfPage(): Partial<Counts> {
  const [counts, show] = useState(shown);
  useEffect(() => {
    const update = () => show(shown);
    changed.addEventListener("change", update);
    return () => changed.removeEventListener("change", update);
  }, []);
  return counts;
}
