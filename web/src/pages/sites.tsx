/** All sites, the worst first. */

import { Filter, PageLink, Remarks, State, Wrapped } from "../parts/basics.tsx";
import { NoMatch, Nothing, Toggles } from "../parts/filters.tsx";
import { type Column, GrowingTable } from "../parts/growing.tsx";
import { type SiteFigures, useFigures } from "../sites/figures.ts";
import { useFleet } from "../sites/fleet.ts";
import { STATE_WORDS } from "../sites/parts.tsx";
import { isBehind, type SiteState, STATES } from "../sites/site.ts";
import { usePublishedCount } from "../state/counts.ts";
import { useListParameter, useParameter } from "../state/location.ts";
import { Drops } from "../storage/drops.tsx";
import { roughDuration } from "../text/duration.ts";
import { search } from "../text/filter.ts";
import { whole } from "../text/number.ts";

const KINDS = { silent: "bad", late: "warning", refused: "bad", unknown: "quiet", onTime: "good" } as const;

/** The states that the filter offers even if no site has them. */
const USUAL_STATES: readonly SiteState[] = ["silent", "late", "onTime"];

const COLUMNS: Column<SiteFigures>[] = [
  { title: "Site", share: 24, order: (site) => site.name, cell: (site) => <b><Wrapped text={site.name} /></b> },
  { title: "State", order: (site) => STATES.indexOf(site.state), cell: (site) => <State kind={KINDS[site.state]}>{STATE_WORDS[site.state]}</State> },
  { title: "Lateness", isNumber: true, order: (site) => site.latenessSeconds ?? Number.MAX_SAFE_INTEGER, cell: lateness },
  { title: "Targets", isNumber: true, order: (site) => site.targets ?? 0, cell: (site) => targets(site, site.targets) },
  { title: "Down", isNumber: true, order: (site) => site.down ?? 0, cell: (site) => targets(site, site.down, { health: "down" }) },
  { title: "Series", isNumber: true, order: (site) => site.series ?? 0, cell: series },
  { title: "Refused series", isNumber: true, order: (site) => site.refusedSeries ?? 0, cell: refusedSeries },
  { title: "Firing alerts", isNumber: true, order: (site) => site.firing ?? 0, cell: firing },
  { title: "Version", order: (site) => site.versions.join(), cell: (site) => site.versions.join(", ") },
];

export default function SitesPage() {
  const fleet = useFleet(5);
  const { rows, warnings } = useFigures(fleet);
  const [filter, setFilter] = useParameter("search");
  const [states, setStates] = useListParameter("state", STATES);
  const inState = rows.filter((site) => states.length === 0 || states.includes(site.state));
  const found = search(filter, inState, (site) => ({ texts: [...site.versions, ...site.rings.map((ring) => ring.name)], labels: site.labels }));
  const number = (state: SiteState) => rows.filter((site) => site.state === state).length;
  usePublishedCount("silent", fleet.isLoaded ? number("silent") : undefined);
  const offered = STATES.filter((state) => USUAL_STATES.includes(state) || states.includes(state) || number(state) > 0);
  return (
    <>
      <div class="controls">
        <h1>Sites</h1>
        <Filter value={filter} change={setFilter} placeholder="Name, version, or region=eu" />
        <Toggles label="State" values={states} options={offered.map((state) => [state, `${whole(number(state))} ${STATE_WORDS[state]}`])} change={setStates} />
      </div>
      <Remarks warnings={[...new Set([...fleet.warnings, ...warnings])]} />
      {number("silent") > 0 && <p class="quiet">A silent site is cut off or stopped, or no gateway runs. Its figures are from its last contact.</p>}
      {rows.some((site) => site.refusedSeries !== undefined) && (
        <p class="quiet">Refused series are not stored, because a label explodes, the heads are full, or a limit is reached. Their number leads to the site's largest metrics.</p>
      )}
      <Drops />
      {found.length > 0 && <GrowingTable label="Sites" rows={found} reset={filter + states.join()} name={(site) => site.name} columns={COLUMNS} />}
      {rows.length > 0 && found.length === 0 && <NoMatch what="site" />}
      {fleet.isLoaded && rows.length === 0 && (
        <Nothing what="sites">
          A site appears when its scrapers have a named ring, or when it pushes series with the label <code>{fleet.label}</code>.
        </Nothing>
      )}
    </>
  );
}

function lateness(site: SiteFigures) {
  if (site.latenessSeconds === null) return site.state === "silent" ? "no recent samples" : "";
  return <span class={isBehind(site) ? "" : "quiet"}>{roughDuration(site.latenessSeconds)}</span>;
}

function targets(site: SiteFigures, number: number | undefined, parameters: Record<string, string> = {}) {
  if (number === undefined) return "";
  // Only scrapers that are in contact can list their targets.
  if (site.rings.length === 0 || site.state === "silent") return whole(number);
  return (
    <PageLink page="targets" parameters={{ site: site.name, ...parameters }}>
      {whole(number)}
    </PageLink>
  );
}

function series(site: SiteFigures) {
  if (site.series === undefined) return "";
  return (
    <PageLink page="cardinality" parameters={{ site: site.name }}>
      {whole(site.series)}
    </PageLink>
  );
}

function refusedSeries(site: SiteFigures) {
  if (site.refusedSeries === undefined) return "";
  return (
    <PageLink page="cardinality" parameters={{ site: site.name }}>
      <State kind="bad">{whole(site.refusedSeries)}</State>
    </PageLink>
  );
}

function firing(site: SiteFigures) {
  if (site.firing === undefined) return "";
  return (
    <PageLink page="alerts" parameters={{ site: site.name }}>
      {site.firing > 0 ? <State kind="bad">{whole(site.firing)}</State> : "0"}
    </PageLink>
  );
}
