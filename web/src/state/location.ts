/** The page and its parameters, which are in the URL so that links show the same view. */

import { useEffect, useState } from "preact/hooks";

import { root } from "../api/client.ts";

const changed = new EventTarget();
const notify = () => changed.dispatchEvent(new Event("change"));
addEventListener("popstate", notify);

/** The name of the page: the last part of the path. */
export function pageName(): string {
  return location.pathname.slice(root.pathname.length).replace(/\/$/, "");
}

export function pageAddress(page: string, parameters: URLSearchParams | Record<string, string> = {}): string {
  const query = new URLSearchParams(parameters).toString();
  return `${root.pathname}${page}${query && "?"}${query}`;
}

/** The pages that have the filter Site. */
const PAGES_BY_SITE: ReadonlySet<string> = new Set(["alerts", "rules", "targets", "service-discovery", "cardinality"]);

/** The address for a link. It keeps the chosen site if the page has that filter, unless `parameters` has another site or an empty one. */
export function useLinkAddress(page: string, parameters: Record<string, string> = {}): string {
  const [chosen] = useParameter("site");
  const { site = PAGES_BY_SITE.has(page) ? chosen : "", ...others } = parameters;
  return pageAddress(page, site ? { site, ...others } : others);
}

export function visit(address: string): void {
  if (address === location.pathname + location.search) return;
  const before = pageName();
  history.pushState(null, "", address);
  notify();
  if (pageName() !== before) scrollTo(0, 0);
}

/** Follows links within the application without loading a page. */
export function followLinks(event: MouseEvent): void {
  if (event.defaultPrevented || event.button !== 0 || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
  const link = (event.target as Element).closest?.("a");
  if (!link || link.target || link.hasAttribute("download") || !link.dataset.page) return;
  event.preventDefault();
  visit(link.pathname + link.search);
}

/** Renders again when the URL changes. */
export function useLocation(): { page: string; parameters: URLSearchParams } {
  const [, show] = useState(0);
  useEffect(() => {
    const update = () => show((count) => count + 1);
    changed.addEventListener("change", update);
    return () => changed.removeEventListener("change", update);
  }, []);
  return { page: pageName(), parameters: new URLSearchParams(location.search) };
}

/** Replaces parameters of the URL; those with an empty value are removed. */
export function setParameters(changes: Record<string, string | readonly string[]>): void {
  const parameters = new URLSearchParams(location.search);
  for (const [name, value] of Object.entries(changes)) {
    parameters.delete(name);
    for (const each of [value].flat()) if (each) parameters.append(name, each);
  }
  history.replaceState(null, "", pageAddress(pageName(), parameters));
  notify();
}

/** A parameter of the URL, and a function that changes it. */
export function useParameter(name: string, otherwise = ""): [string, (value: string) => void] {
  const { parameters } = useLocation();
  return [parameters.get(name) ?? otherwise, (value) => setParameters({ [name]: value === otherwise ? "" : value })];
}

/** The known values of a parameter that is repeated, as in Prometheus' links, or has commas. */
export function useListParameter<T extends string>(name: string, known: readonly T[]): [T[], (values: readonly T[]) => void] {
  const given = useLocation().parameters.getAll(name).flatMap((value) => value.split(","));
  return [known.filter((value) => given.includes(value)), (values) => setParameters({ [name]: values })];
}
