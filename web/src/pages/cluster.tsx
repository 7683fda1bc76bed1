/** Rings, nodes, shards and compaction, and what is wrong with them. */

import { useMemo } from "preact/hooks";

import { ApiError } from "../api/client.ts";
import { Failure, PageLink, State } from "../parts/basics.tsx";
import { Blocks } from "../parts/blocks.tsx";
import { Compaction, type CompactionStatus } from "../parts/compaction.tsx";
import { GrowingTable } from "../parts/growing.tsx";
import { Events, type Problem, Problems } from "../parts/health.tsx";
import { type Ring, Rings } from "../parts/rings.tsx";
import { useAnswer } from "../state/answer.ts";
import { usePublishedCount } from "../state/counts.ts";
import { Deletions } from "../storage/deletions.tsx";
import { roughDuration } from "../text/duration.ts";
import { bytes, count, whole } from "../text/number.ts";

interface Replica {
  shard: number;
  isLeader: boolean;
  log: number;
  applied: number;
  series: number;
  unshippedCuts: number;
  newestMs: number | null;
  damage: string;
}

interface Node {
  id: number;
  address: string;
  zone: string;
  state: "up" | "draining" | "gone";
  /** It does not answer: the rest is what it reported last. */
  isSilent: boolean;
  sinceHeartbeatMs: number;
  memoryBytes: number;
  processMemoryBytes: number | null;
  bucket: string;
  replicas: Replica[];
}

interface Shard {
  shard: number;
  replicas: number[];
  joining: number[];
  leaving: number[];
  rebuilding: number[];
  pinned: boolean;
  recovering: boolean;
  slots: number;
  stage: "starting" | "serving" | "retired";
}

interface Member {
  ring: string;
  name: string;
  targets: number;
  discovered: number;
  tenant: string;
  isLeaving: boolean;
  sinceHeartbeatMs: number;
}

interface Status {
  clusterId: string;
  metaLeader: number;
  /** Meta has no leader: all that processes report to it is missing, and the first warning says how old the rest is. */
  isStale: boolean;
  featureLevel: number;
  supportedLevel: number;
  raisedInMs: number | null;
  warnings: string[];
  problems: Problem[] | null;
  nodes: Node[];
  shards: Shard[];
  /** A number, `auto`, or empty. */
  wantedShards: string;
  isResharding: boolean;
  slotMoves: { slot: number; from: number; to: number }[];
  rings: Ring[];
  scrapers: Member[];
  rulers: Member[];
  blocks: { count: number; bytes: number };
  compaction: CompactionStatus | null;
}

/** A scraper or ruler without a heartbeat for this long is considered away. */
const SILENT_MS = 5000;

export default function ClusterPage() {
  const { answer, error, again } = useAnswer<Status>("status/cluster", {}, 5);
  const status = answer?.data;
  const answeredAt = useMemo(() => Date.now(), [answer]);
  usePublishedCount("problems", status?.problems?.length);
  if (error instanceof ApiError && error.status === 403) {
    return (
      <>
        <h1>Cluster</h1>
        <p class="remark">Nodes, shards and rings are shown only without a tenant. If you have chosen one in Settings, remove it.</p>
        <Deletions />
        <h2>Blocks</h2>
        <Blocks />
      </>
    );
  }
  return (
    <>
      <h1>Cluster</h1>
      <Failure error={error} again={again} />
      {!status && !error && <p class="quiet">Loading…</p>}
      {status && error && <p class="remark warning">This is the last answer, of {new Date(answeredAt).toLocaleTimeString()}.</p>}
      {status && <Overview status={status} />}
    </>
  );
}

function Overview({ status }: { status: Status }) {
  const reported = (text: string) => (status.isStale ? "" : text);
  const placed = (node: Node) => (status.isStale ? status.shards.filter((shard) => shard.replicas.includes(node.id)) : node.replicas).length;
  const ofLeader = (shard: Shard, show: (replica: Replica) => string) => {
    const replica = leader(status, shard);
    return replica ? show(replica) : "";
  };
  return (
    <>
      {status.warnings.map((warning) => (
        <p key={warning} class="remark warning">
          {warning}
        </p>
      ))}
      <p>
        {count(status.nodes.length, "ingester")}, {count(status.shards.filter((shard) => shard.shard !== 0).length, "shard")}, {count(status.scrapers.length, "scraper")}, {count(status.rulers.length, "ruler")};{" "}
        {count(status.blocks.count, "block")} with {bytes(status.blocks.bytes)} in the bucket.{" "}
        <span class="quiet">
          Cluster {status.clusterId}, feature level {status.featureLevel}
          {status.supportedLevel > status.featureLevel && `, ${status.supportedLevel} is possible`}
          {status.raisedInMs !== null && ` in ${roughDuration(status.raisedInMs / 1000)}`}
        </span>
      </p>
      <Problems problems={status.problems ?? []} />
      <Deletions />
      <h2>Ingesters</h2>
      <GrowingTable
        label="Ingesters"
        rows={status.nodes}
        name={(node) => String(node.id)}
        columns={[
          { title: "Node", order: (node) => node.id, cell: (node) => `${node.id}${node.id === status.metaLeader ? ", leader of meta" : ""}` },
          { title: "Address", order: (node) => node.address, cell: (node) => node.address },
          { title: "Zone", order: (node) => node.zone, cell: (node) => node.zone },
          { title: "State", order: (node) => node.state, cell: (node) => <NodeState node={node} /> },
          { title: "Replicas", isNumber: true, order: placed, cell: (node) => whole(placed(node)) },
          { title: "Leaders", isNumber: true, order: leaders, cell: (node) => reported(whole(leaders(node))) },
          { title: "Memory", isNumber: true, order: (node) => node.processMemoryBytes ?? 0, cell: (node) => node.processMemoryBytes && bytes(node.processMemoryBytes) },
          { title: "Heads", isNumber: true, order: (node) => node.memoryBytes, cell: (node) => reported(bytes(node.memoryBytes)) },
          { title: "Bucket", cell: (node) => node.bucket },
        ]}
      />
      <h2>Blocks</h2>
      <Blocks />
      <h2>Compaction</h2>
      <Compaction status={status.compaction} />
      <h2>Shards</h2>
      {status.isResharding && <p class="remark">The number of shards is changing{status.wantedShards && ` to ${status.wantedShards === "auto" ? "follow the load" : status.wantedShards}`}.</p>}
      <GrowingTable
        label="Shards"
        rows={status.shards}
        name={(shard) => String(shard.shard)}
        columns={[
          { title: "Shard", order: (shard) => shard.shard, cell: (shard) => (shard.shard === 0 ? "meta" : String(shard.shard)) },
          { title: "Nodes", cell: (shard) => <Replicas shard={shard} status={status} /> },
          { title: "Series", isNumber: true, order: (shard) => leader(status, shard)?.series ?? 0, cell: (shard) => ofLeader(shard, (replica) => whole(replica.series)) },
          { title: "Behind", isNumber: true, order: (shard) => lag(status, shard), cell: (shard) => (lag(status, shard) ? count(lag(status, shard), "entry", "entries") : "") },
          { title: "Newest sample", cell: (shard) => newest(leader(status, shard)) },
          { title: "Waits for the bucket", isNumber: true, cell: (shard) => ofLeader(shard, (replica) => count(replica.unshippedCuts, "block")) },
          { title: "Slots", isNumber: true, order: (shard) => shard.slots, cell: (shard) => whole(shard.slots) },
          { title: "Changes", cell: changes },
        ]}
      />
      {status.slotMoves.length > 0 && <p>{count(status.slotMoves.length, "slot")} moving to other shards.</p>}
      <h2>Rings</h2>
      <p class="quiet">
        <PageLink page="sites">Sites</PageLink> shows the state and the alerts of each site, including those that push.
      </p>
      <Rings rings={status.rings} isStale={status.isStale} />
      <Members title="Scrapers" members={status.scrapers} what="Targets" isStale={status.isStale} />
      <Members title="Rulers" members={status.rulers} what="Groups" isStale={status.isStale} />
      {status.rulers.length > 1 && <p class="quiet">A group whose sites are spread over the rulers counts once for each part.</p>}
      <h2>Events</h2>
      {status.isStale ? <p class="quiet">Events can be read again when meta has a leader.</p> : <Events />}
    </>
  );
}

function leaders(node: Node): number {
  return node.replicas.filter((replica) => replica.isLeader).length;
}

function holders(status: Status, shard: Shard): Replica[] {
  return status.nodes.filter((node) => !node.isSilent).flatMap((node) => node.replicas.filter((replica) => replica.shard === shard.shard));
}

function leader(status: Status, shard: Shard): Replica | undefined {
  return holders(status, shard).find((replica) => replica.isLeader);
}

/** How many entries the slowest replica lacks. */
function lag(status: Status, shard: Shard): number {
  const replicas = holders(status, shard);
  return Math.max(0, (leader(status, shard)?.log ?? 0) - Math.min(...replicas.map((replica) => replica.log)));
}

function newest(replica: Replica | undefined): string {
  if (!replica?.newestMs) return "";
  return `${roughDuration(Math.max(0, Math.round((Date.now() - replica.newestMs) / 1000)))} ago`;
}

function changes(shard: Shard): string {
  const lists: [string, number[]][] = [["joining", shard.joining], ["leaving", shard.leaving], ["rebuilding", shard.rebuilding]];
  const texts = lists.filter(([, nodes]) => nodes.length > 0).map(([what, nodes]) => `${what}: ${nodes.join(", ")}`);
  if (shard.stage === "starting") texts.push("new: gets slots once it has a leader");
  if (shard.stage === "retired") texts.push("retired: is removed when its samples are in the bucket");
  if (shard.recovering) texts.push("recovering after the loss of a majority");
  if (shard.pinned) texts.push("placed by an operator");
  return texts.join("; ");
}

function NodeState({ node }: { node: Node }) {
  const { isSilent } = node;
  const damaged = node.replicas.filter((replica) => replica.damage);
  return (
    <>
      <State kind={node.state !== "up" || isSilent ? "bad" : "good"}>
        {isSilent ? `does not answer${node.sinceHeartbeatMs > 0 ? ` for ${roughDuration(node.sinceHeartbeatMs / 1000)}` : ""}` : node.state}
      </State>
      {damaged.map((replica) => (
        <div key={replica.shard} class="bad">
          shard {replica.shard}: {replica.damage}
        </div>
      ))}
    </>
  );
}

function Replicas({ shard, status }: { shard: Shard; status: Status }) {
  const nodeOf = (id: number) => status.nodes.find((node) => node.id === id);
  const isLeader = (id: number) => nodeOf(id)?.replicas.some((replica) => replica.shard === shard.shard && replica.isLeader);
  const answers = (id: number) => nodeOf(id)?.state !== "gone" && !nodeOf(id)?.isSilent;
  const hasMajority = 2 * shard.replicas.filter(answers).length > shard.replicas.length;
  return (
    <>
      {shard.replicas.map((id) => (
        <span key={id} class="label">
          {id}
          {isLeader(id) && <b> leader</b>}
          {!answers(id) && " silent"}
        </span>
      ))}
      {!shard.replicas.some(isLeader) && <State kind="bad">{!hasMajority ? "no majority" : status.isStale ? "leader not known" : "no leader"}</State>}
    </>
  );
}

function Members({ title, members, what, isStale }: { title: string; members: Member[]; what: string; isStale: boolean }) {
  return (
    <>
      <h2>{title}</h2>
      <GrowingTable
        label={title}
        rows={members}
        name={(member) => `${member.ring} ${member.name}`}
        columns={[
          { title: "Name", order: (member) => member.name, cell: (member) => member.name },
          { title: "Ring", order: (member) => member.ring, cell: (member) => (member.ring.startsWith("_") ? "" : member.ring) },
          { title: what, isNumber: true, order: (member) => member.targets, cell: (member) => (isStale ? "" : `${whole(member.targets)} of ${whole(member.discovered)}`) },
          { title: "Tenant", order: (member) => member.tenant, cell: (member) => member.tenant },
          {
            title: "State",
            cell: ({ isLeaving, sinceHeartbeatMs }) =>
              isStale ? "not known" : isLeaving ? <State kind="warning">leaving</State> : sinceHeartbeatMs < 0 || sinceHeartbeatMs > SILENT_MS ? <State kind="bad">silent</State> : <State kind="good">up</State>,
          },
        ]}
      />
    </>
  );
}
