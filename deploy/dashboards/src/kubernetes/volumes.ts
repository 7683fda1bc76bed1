import type { Definition } from "../dashboard.ts";
import { NEARLY_FULL, stat, table, topGraph, WARNING } from "../panels.ts";
import { count, max, orZero, selector, sum } from "../promql.ts";
import { cluster, clusters } from "./clusters.ts";
import { clusterVariable, IN_NAMESPACES, namespacesVariable, TO_NAMESPACE } from "./navigation.ts";
import { kubeState } from "./pods.ts";

const CLAIM = "namespace, persistentvolumeclaim";
const LEGEND = "{{namespace}}/{{persistentvolumeclaim}}";
const DAY_SECONDS = 86400;

const kubelet = selector('job="kubelet"', IN_NAMESPACES);
// Each node that mounts a volume reports it.
const stats = (what: string) => max(kubelet(`kubelet_volume_stats_${what}`), CLAIM);
const space = `1 - ${stats("available_bytes")} / (${stats("capacity_bytes")} > 0)`;
const inodes = `${stats("inodes_used")} / (${stats("inodes")} > 0)`;
const growth = max(`deriv(${kubelet("kubelet_volume_stats_used_bytes")}[6h])`, CLAIM);
const fullIn = `${stats("available_bytes")} / (${growth} > 0)`;
const unbound = max(kubeState(IN_NAMESPACES)("kube_persistentvolumeclaim_status_phase", 'phase!="Bound"'), CLAIM);

export const volumes: Definition = {
  name: "kubernetes-volumes",
  title: "Kubernetes / Volumes",
  description: "How full persistent volumes are. Forecasts continue the last six hours.",
  variables: [clusterVariable, namespacesVariable],
  parents: [clusters, cluster],
  problems: [
    stat("Claims not bound", "short", sum(unbound), WARNING),
    stat("Fullest volume", "percentunit", max(space), NEARLY_FULL),
    stat("Highest inode usage", "percentunit", max(inodes), NEARLY_FULL),
    stat("Full within four days", "short", orZero(count(`${fullIn} < ${4 * DAY_SECONDS}`), count(space)), WARNING),
  ],
  panels: [
    table("Claims", {
      labels: CLAIM.split(", "),
      columns: [
        ["Used", "percentunit", space, NEARLY_FULL],
        ["Inodes", "percentunit", inodes, NEARLY_FULL],
        ["Not bound", "short", unbound, WARNING],
        ["Free", "bytes", stats("available_bytes")],
        ["Capacity", "bytes", stats("capacity_bytes")],
        ["Full in", "s", fullIn],
      ],
      links: { namespace: TO_NAMESPACE },
      whenEmpty: "No claims",
    }),
    topGraph("Fullest volumes", "percentunit", LEGEND, space),
    topGraph("Volumes with the most data", "bytes", LEGEND, stats("used_bytes")),
  ],
};
