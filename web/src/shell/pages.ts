/** The pages by the last part of their path. */

import type { ComponentType } from "preact";

export interface Page {
  title: string;
  load: () => Promise<{ default: ComponentType }>;
}

export const PAGES: Record<string, Page> = {
  query: { title: "Query", load: () => import("../pages/query.tsx") },
  explore: { title: "Explore", load: () => import("../pages/explore.tsx") },
  alerts: { title: "Alerts", load: () => import("../pages/alerts.tsx") },
  silences: { title: "Silences", load: () => import("../pages/silences.tsx") },
  rules: { title: "Rules", load: () => import("../pages/rules.tsx") },
  sites: { title: "Sites", load: () => import("../pages/sites.tsx") },
  targets: { title: "Targets", load: () => import("../pages/targets.tsx") },
  "service-discovery": { title: "Service discovery", load: () => import("../pages/discovery.tsx") },
  cardinality: { title: "Cardinality", load: () => import("../pages/cardinality.tsx") },
  queries: { title: "Queries", load: () => import("../pages/queries.tsx") },
  cluster: { title: "Cluster", load: () => import("../pages/cluster.tsx") },
  "alertmanager-discovery": { title: "Alertmanagers", load: () => import("../pages/alertmanagers.tsx") },
  config: { title: "Configuration", load: () => import("../pages/configuration.tsx") },
  flags: { title: "Flags", load: () => import("../pages/flags.tsx") },
  status: { title: "Runtime", load: () => import("../pages/runtime.tsx") },
};

/** Paths of Prometheus whose content is on another page here. */
export const ALIASES: Record<string, string> = { "": "query", graph: "query", "tsdb-status": "cardinality", agent: "targets" };

/** The menu. */
export const GROUPS: [title: string, pages: string[]][] = [
  ["", ["query", "explore", "alerts", "silences", "rules"]],
  ["Scraping", ["sites", "targets", "service-discovery"]],
  ["Storage", ["cardinality", "queries", "cluster"]],
  ["Process", ["alertmanager-discovery", "config", "flags", "status"]],
];
