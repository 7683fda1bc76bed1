/** All pages, with a text that they have when they are loaded. */

export const PAGES = {
  "query?g0.expr=up": "3 series",
  "query?g0.expr=node_load1&g0.tab=graph": "node_load1{",
  "query?g0.expr=sum(up)/node_load1&g0.tab=explain": "Only the right side has the labels instance, job.",
  "query?g0.expr=rate(up[1m])&g0.tab=raw": /[1-9]\d* stored samples/,
  "query?g0.expr=up%3D%3D0&g0.tab=alert": /would have fired [1-9]/,
  "explore?job=node&search=node_load1": "node_load1",
  "alerts?week=1": "Times fired",
  "silences?new=%7B%22alertname%22%3A%22TargetDown%22%7D": "Create silence",
  rules: "node_laod1 matches no series",
  sites: "There are no sites.",
  targets: "of 1 up",
  "service-discovery": "dropped",
  cardinality: "in the last three hours",
  queries: "Slowest",
  cluster: ", leader of meta",
  "alertmanager-discovery": "does not show whether alerts arrive",
  config: "scrape_configs",
  flags: "--config.file",
  status: /^Ringwood\d+\.\d+/,
};
