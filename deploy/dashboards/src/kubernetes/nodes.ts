import type { Definition } from "../dashboard.ts";
import { CRITICAL, LAST_DAY, NEARLY_FULL, stat, table, topGraph, WARNING } from "../panels.ts";
import { avg, count, events, max, rate, ratio, selector, sum, sumRate, union, zeros } from "../promql.ts";
import { anyOf, clusterVariable, IN_CLUSTER, linkTo } from "./navigation.ts";

// Needs only node_exporter, and neither rules nor Kubernetes, so that it works in Compose, whose job is `node`.
const exporter = selector('job=~"node-exporter|node"', IN_CLUSTER);
const select = selector('job=~"node-exporter|node"', IN_CLUSTER, 'node=~"$nodes", instance=~"$instances"');
const NODE = "node, instance";
const LEGEND = "{{node}} {{instance}}";

/** Leaves out the interfaces of pods, bridges and tunnels, whose traffic would count twice. */
export const HOST_INTERFACES = 'device!~"lo|(veth|cali|lxc|cilium|flannel|cni|docker|br-|tunl|vxlan|eni|azv|gke).*"';

const gauge = (metric: string) => max(select(metric), NODE);
const idle = select("node_cpu_seconds_total", 'mode="idle"');
const cores = count(idle, NODE);
const cpu = `1 - ${avg(rate(idle), NODE)}`;
const memory = `1 - ${gauge("node_memory_MemAvailable_bytes")} / ${gauge("node_memory_MemTotal_bytes")}`;
const load = ratio(gauge("node_load1"), cores);
const disk = (what: string) => rate(select(`node_disk_${what}_total`, 'device!~"(dm-|md|loop|sr).*"'));
const traffic = (direction: string) => sumRate(select(`node_network_${direction}_bytes_total`, HOST_INTERFACES), NODE);
const throughput = union("direction", { read: sum(disk("read_bytes"), NODE), written: sum(disk("written_bytes"), NODE) });
const waiting = (resource: string) => sumRate(select(`node_pressure_${resource}_waiting_seconds_total`), NODE);
const pressure = union("resource", { CPU: waiting("cpu"), memory: waiting("memory"), "I/O": waiting("io") });

function filled(free: string, size: string): string {
  const filesystem = (what: string) => select(`node_filesystem_${what}`, 'fstype!~"tmpfs|ramfs|squashfs"');
  return max(`1 - ${filesystem(free)} / (${filesystem(size)} > 0) unless ${filesystem("readonly")} == 1`, `${NODE}, mountpoint`);
}
const space = filled("avail_bytes", "size_bytes");
const inodes = filled("files_free", "files");

export const nodes: Definition = {
  name: "kubernetes-nodes",
  title: "Nodes",
  description: "CPU, memory, disks and network of machines. Graphs show the ten highest values.",
  variables: [clusterVariable, anyOf("node", "Node", exporter("up")), anyOf("instance", "Instance", exporter("up", 'node=~"$nodes"'))],
  problems: [
    stat("Exporters down", "short", zeros(select("up")), CRITICAL),
    stat("Highest CPU usage", "percentunit", max(cpu), NEARLY_FULL),
    stat("Highest memory usage", "percentunit", max(memory), NEARLY_FULL),
    stat("Fullest file system", "percentunit", max(space), NEARLY_FULL),
    stat("Highest inode usage", "percentunit", max(inodes), NEARLY_FULL),
    stat("OOM kills, last hour", "short", events(select("node_vmstat_oom_kill")), WARNING),
  ],
  panels: [
    table("Nodes", {
      labels: ["node", "instance"],
      columns: [
        ["Down", "short", `1 - ${gauge("up")}`, CRITICAL],
        ["CPU", "percentunit", cpu, NEARLY_FULL],
        ["Memory", "percentunit", memory, NEARLY_FULL],
        ["Fullest file system", "percentunit", max(space, NODE), NEARLY_FULL],
        ["Cores", "short", cores],
        ["Total memory", "bytes", gauge("node_memory_MemTotal_bytes")],
        ["Uptime", "s", `time() - ${gauge("node_boot_time_seconds")}`],
      ],
      links: { instance: linkTo("nodes", ["cluster"], { instances: "instance" }) },
    }),
    topGraph("CPU usage", "percentunit", LEGEND, cpu).description(
      `All time that is not idle, including waits for I/O and stolen time. ${LAST_DAY.description}`,
    ),
    topGraph("Memory usage", "percentunit", LEGEND, memory),
    topGraph("Load per core", "short", LEGEND, load),
    topGraph("Pressure", "percentunit", `${LEGEND} {{resource}}`, pressure).description(
      `The share of time in which some task waited for the resource. ${LAST_DAY.description}`,
    ),
    topGraph("File system usage", "percentunit", `${LEGEND} {{mountpoint}}`, space),
    topGraph("Inode usage", "percentunit", `${LEGEND} {{mountpoint}}`, inodes),
    topGraph("Disk throughput", "binBps", `${LEGEND} {{direction}}`, throughput),
    topGraph("Disk busy time", "percentunit", `${LEGEND} {{device}}`, max(disk("io_time_seconds"), `${NODE}, device`)),
    topGraph("Network received", "binBps", LEGEND, traffic("receive")),
    topGraph("Network sent", "binBps", LEGEND, traffic("transmit")),
  ],
};
