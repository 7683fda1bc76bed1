import type { Definition } from "../dashboard.ts";
import { ERROR_SHARE, graph, NEARLY_FULL, row, stat, table, WARNING } from "../panels.ts";
import { largest, max, ratio, selector, sumRate } from "../promql.ts";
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
    graph("Pods that receive most", "binBps", { "{{namespace}}/{{pod}}": largest(pods.traffic("receive", "bytes", POD)) }).span(8),
    graph("Pods that send most", "binBps", { "{{namespace}}/{{pod}}": largest(pods.traffic("transmit", "bytes", POD)) }).span(8),
    graph("Pods that drop most", "pps", { "{{namespace}}/{{pod}}": largest(lost("packets_dropped", POD)) }).span(8),
    row("Nodes with the highest values"),
    graph("Traffic", "binBps", {
      [`${LEGEND} received`]: largest(ofNodes("receive_bytes")),
      [`${LEGEND} sent`]: largest(ofNodes("transmit_bytes")),
    }),
    graph("Lost packets", "pps", {
      [`${LEGEND} dropped`]: largest(`${ofNodes("receive_drop")} + ${ofNodes("transmit_drop")}`),
      [`${LEGEND} errors`]: largest(`${ofNodes("receive_errs")} + ${ofNodes("transmit_errs")}`),
    }),
    graph("TCP retransmissions", "percentunit", { [LEGEND]: largest(retransmitted) }),
    graph("Conntrack usage", "percentunit", { [LEGEND]: largest(conntrack) }),
  ],
};
