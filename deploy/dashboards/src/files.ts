import { build, type Definition } from "./dashboard.ts";
import { alertmanager } from "./kubernetes/alertmanager.ts";
import { cluster, clusters } from "./kubernetes/clusters.ts";
import { controlPlane } from "./kubernetes/control-plane.ts";
import { coreDns } from "./kubernetes/coredns.ts";
import { network } from "./kubernetes/network.ts";
import { nodes } from "./kubernetes/nodes.ts";
import { requests } from "./kubernetes/requests.ts";
import { volumes } from "./kubernetes/volumes.ts";
import { namespace, pod, workload } from "./kubernetes/workloads.ts";
import { consensus } from "./ringwood/consensus.ts";
import { ingest } from "./ringwood/ingest.ts";
import { overview } from "./ringwood/overview.ts";
import { queries } from "./ringwood/queries.ts";
import { storage } from "./ringwood/storage.ts";
import { tenants } from "./ringwood/tenants.ts";

/** Relative to the package, where npm runs its scripts. */
export const FOLDER = "../helm/ringwood/dashboards";

const ringwood = [overview, ingest, consensus, storage, queries, tenants];
const kubernetes = [clusters, cluster, namespace, workload, pod, nodes, volumes, network, controlPlane, coreDns, alertmanager, requests];

/** The text of each dashboard, by the name of its file. */
export const files = new Map([
  ...ringwood.map((definition) => file(definition, "ringwood")),
  ...kubernetes.map((definition) => file(definition, "ringwood-kubernetes")),
]);

function file(definition: Definition, tag: string): [string, string] {
  return [`${definition.name}.json`, `${JSON.stringify(build(definition, tag), null, 1)}\n`];
}
