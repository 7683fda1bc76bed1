import type { Definition } from "../dashboard.ts";
import { ERROR_SHARE, NEARLY_FULL, row, stat, table, topGraph, WARNING } from "../panels.ts";
import { max, ratio, selector, sumRate, union } from "../promql.ts";
import { cluster, clusters } from "./clusters.ts";
import { clusterVariable, IN_CLUSTER, IN_NAMESPACES, namespacesVariable, TO_NAMESPACE } from "./navigation.ts";
import { HOST_INTERFACES } from "./nodes.ts";
import { POD, Pods } from "./pods.ts";

const pods = new Pods(IN_NAMESPACES);
const exporter = selector('job="node-exporter"', IN_CLUSTER);
const NODE = "node, instance";
const LEGEND = "{{node}} {{instance}}";

const lost = (what: "errors" | "packets_dropped", by?: string) =>
  `${pods.traffic("receive", what, by)} + ${pods.traffic("transmit", what, by)}`;
const ofNodes = (what: string) => sumRate(exporter(`node_network_${what}_total`, HOST_INTERFACES), NODE);
const nodeTraffic = union("direction", { received: ofNodes("receive_bytes"), sent: ofNodes("transmit_bytes") });
const nodeLosses = union("cause", {
  dropped: `${ofNodes("receive_drop")} + ${ofNodes("transmit_drop")}`,
  errors: `${ofNodes("receive_errs")} + ${ofNodes("transmit_errs")}`,
});
const retransmitted = ratio(sumRate(exporter("node_netstat_Tcp_RetransSegs"), NODE), sumRate(exporter("node_netstat_Tcp_OutSegs"), NODE));
const conntrack = max(ratio(exporter("node_nf_conntrack_entries"), exporter("node_nf_conntrack_entries_limit")), NODE);

export const network: Definition = {
  name: "kubernetes-network",
  title: "Kubernetes / Network",
  description: "Traffic and lost packets. Pods in the host's network count only for their node.",
  variables: [clusterVariable, namespacesVariable],
  parents: [clusters, cluster],
  problems: [
    stat("Dropped packets of pods", "pps", lost("packets_dropped"), WARNING),
    stat("Packet errors of pods", "pps", lost("errors"), WARNING),
    stat("Most TCP retransmissions of a node", "percentunit", max(retransmitted), ERROR_SHARE),
    stat("Fullest conntrack table", "percentunit", max(conntrack), NEARLY_FULL),
  ],
  panels: [
    table("Namespaces", {
      labels: ["namespace"],
      columns: [
        ["Dropped", "pps", lost("packets_dropped", "namespace"), WARNING],
        ["Errors", "pps", lost("errors", "namespace"), WARNING],
        ["Received", "binBps", pods.traffic("receive", "bytes", "namespace")],
        ["Sent", "binBps", pods.traffic("transmit", "bytes", "namespace")],
      ],
      links: { namespace: TO_NAMESPACE },
    }),
    topGraph("Pods that receive most", "binBps", "{{namespace}}/{{pod}}", pods.traffic("receive", "bytes", POD)).span(8),
    topGraph("Pods that send most", "binBps", "{{namespace}}/{{pod}}", pods.traffic("transmit", "bytes", POD)).span(8),
    topGraph("Pods that drop most", "pps", "{{namespace}}/{{pod}}", lost("packets_dropped", POD)).span(8),
    row("Nodes with the highest values"),
    topGraph("Traffic", "binBps", `${LEGEND} {{direction}}`, nodeTraffic),
    topGraph("Lost packets", "pps", `${LEGEND} {{cause}}`, nodeLosses),
    topGraph("TCP retransmissions", "percentunit", LEGEND, retransmitted),
    topGraph("Conntrack usage", "percentunit", LEGEND, conntrack),
  ],
};
