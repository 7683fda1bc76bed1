/** The ring of each cluster, with what it has reported last. */

import { roughDuration } from "../text/duration.ts";
import { bytes, whole } from "../text/number.ts";
import { formatTime } from "../text/time.ts";
import { State } from "./basics.tsx";
import { GrowingTable } from "./growing.tsx";

interface Report {
  contactMs: number;
  hasBacklog: boolean;
  backlogBytes: number;
  targets: number;
  series: number | null;
  versions: string[];
  certificateExpiresMs: number | null;
}

export interface Ring {
  name: string;
  scrapers: number;
  targets: number;
  externalLabels: string[];
  tenants: string[];
  lastReport: Report | null;
  /** An operator has retired it, so no scraper is expected. */
  isDormant: boolean;
}

/** As in the alert RingwoodCertificateExpiring. */
const EXPIRING_MS = 14 * 24 * 3600 * 1000;

export function Rings({ rings, isStale }: { rings: Ring[]; isStale: boolean }) {
  const targets = (ring: Ring) => ring.lastReport?.targets ?? ring.targets;
  const versions = (ring: Ring) => ring.lastReport?.versions.join(", ") ?? "";
  // The ring without a name is always listed, also in a centre that has never had scrapers of its own.
  const used = rings.filter((ring) => ring.name || ring.scrapers > 0 || ring.lastReport);
  return (
    <GrowingTable
      label="Rings"
      rows={used}
      name={(ring) => ring.name}
      columns={[
        { title: "Ring", order: (ring) => ring.name, cell: (ring) => ring.name || "without a name" },
        { title: "Scrapers", isNumber: true, order: (ring) => ring.scrapers, cell: scrapers },
        { title: "Last contact", order: (ring) => ring.lastReport?.contactMs ?? 0, cell: contact },
        { title: "Backlog", isNumber: true, order: (ring) => ring.lastReport?.backlogBytes ?? 0, cell: backlog },
        { title: "Targets", isNumber: true, order: targets, cell: (ring) => (isStale ? "" : whole(targets(ring))) },
        { title: "Series", isNumber: true, order: (ring) => ring.lastReport?.series ?? 0, cell: series },
        { title: "Version", order: versions, cell: versions },
        { title: "Certificate ends", order: (ring) => ring.lastReport?.certificateExpiresMs ?? 0, cell: certificate },
        { title: "External labels", cell: (ring) => <code>{ring.externalLabels.join(" ")}</code> },
        { title: "Tenants", cell: (ring) => ring.tenants.join(", ") },
      ]}
    />
  );
}

function scrapers(ring: Ring) {
  if (ring.scrapers > 0) return whole(ring.scrapers);
  return ring.isDormant ? "retired" : <State kind="bad">none</State>;
}

function contact({ lastReport }: Ring): string {
  return lastReport ? `${roughDuration(Math.max(0, Math.round((Date.now() - lastReport.contactMs) / 1000)))} ago` : "";
}

function backlog({ lastReport, scrapers }: Ring) {
  if (!lastReport) return "";
  // A ring that is cut off buffers its samples, and cannot report that.
  if (!scrapers && !lastReport.hasBacklog) return "unknown";
  return lastReport.hasBacklog ? <State kind="warning">{lastReport.backlogBytes ? bytes(lastReport.backlogBytes) : "some"}</State> : "none";
}

function series({ lastReport }: Ring): string {
  return typeof lastReport?.series === "number" ? whole(lastReport.series) : "";
}

function certificate({ lastReport }: Ring) {
  const endMs = lastReport?.certificateExpiresMs;
  if (!endMs) return "";
  const leftMs = endMs - Date.now();
  const time = formatTime(endMs / 1000);
  return leftMs > EXPIRING_MS ? time : <State kind={leftMs > 0 ? "warning" : "bad"}>{time}</State>;
}
