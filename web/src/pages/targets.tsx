/** The targets of each scrape pool. */

import { useMemo, useState } from "preact/hooks";

import type { ActiveTarget, Targets } from "../api/types.ts";
import { Ago, Failure, Filter, LabelList, PageLink, Remarks, State, Wrapped } from "../parts/basics.tsx";
import { NoMatch, Nothing, PoolChoice, Toggles, usePool } from "../parts/filters.tsx";
import { GrowingTable, useGrowing } from "../parts/growing.tsx";
import { PoolConfiguration } from "../parts/pool-configuration.tsx";
import { labelsOf } from "../sites/discovered.ts";
import { useFleet } from "../sites/fleet.ts";
import { SiteChoice, SiteRemark } from "../sites/parts.tsx";
import { useAnswer } from "../state/answer.ts";
import { usePublishedCount } from "../state/counts.ts";
import { useListParameter, useParameter } from "../state/location.ts";
import { roughDuration } from "../text/duration.ts";
import { search } from "../text/filter.ts";
import { count, whole } from "../text/number.ts";

const KINDS = { up: "good", down: "bad", unknown: "quiet" } as const;
const HEALTHS = ["down", "unknown", "up"] as const;

export default function TargetsPage() {
  const pool = usePool();
  const fleet = useFleet();
  const [site] = useParameter("site");
  const [filter, setFilter] = useParameter("search");
  const [health, setHealth] = useListParameter("health", HEALTHS);
  const { answer, error, again } = useAnswer<Targets>("targets", { state: "active", owners: true, scrapePool: pool || undefined }, 10);
  const label = site && fleet.label;
  const targets = useMemo(() => (answer?.data.activeTargets ?? []).filter((target) => !site || labelsOf(target)[label] === site), [answer, site, label]);
  const byPool = useMemo(() => {
    const found = new Map<string, { all: number; up: number; shown: ActiveTarget[] }>();
    for (const target of targets) {
      const entry = found.get(target.scrapePool) ?? { all: 0, up: 0, shown: [] };
      found.set(target.scrapePool, entry);
      entry.all++;
      if (target.health === "up") entry.up++;
    }
    const wanted = HEALTHS.filter((each) => health.length === 0 || health.includes(each)).flatMap((each) => targets.filter((target) => target.health === each));
    const passed = search(filter, wanted, (target) => ({ texts: [target.scrapePool, target.scrapeUrl, target.lastError, target.ring, target.scraper], labels: labelsOf(target) }));
    for (const target of passed) found.get(target.scrapePool)?.shown.push(target);
    return [...found].filter(([, entry]) => entry.shown.length > 0).sort(([a, x], [b, y]) => Number(x.up === x.all) - Number(y.up === y.all) || a.localeCompare(b));
  }, [targets, filter, health.join()]);
  const { shown, end } = useGrowing(byPool, site + pool + filter + health, 10);
  const number = (state: string) => targets.filter((target) => target.health === state).length;
  usePublishedCount("down", answer && !pool && !site ? number("down") : undefined);
  return (
    <>
      <div class="controls">
        <h1>Targets</h1>
        <SiteChoice fleet={fleet} />
        <PoolChoice />
        <Filter value={filter} change={setFilter} placeholder='Address, error, or job="node"' />
        <Toggles
          label="State"
          values={health}
          options={[["up", `${whole(number("up"))} up`], ["down", `${whole(number("down"))} down`], ["unknown", `${whole(number("unknown"))} not scraped yet`]]}
          change={setHealth}
        />
        <PageLink page="service-discovery">Is a target missing?</PageLink>
      </div>
      <Failure error={error} again={again} />
      <Remarks warnings={answer?.warnings} infos={answer?.infos} />
      {site && <Remarks warnings={fleet.warnings} />}
      <SiteRemark site={fleet.sites.get(site)} />
      {site && answer && !pool && targets.length === 0 && <p class="quiet">A site that pushes its samples or is silent does not list its targets.</p>}
      {shown.map(([name, entry]) => (
        <Pool key={name} name={name} {...entry} reset={filter + health} />
      ))}
      {end}
      {answer && byPool.length === 0 && (targets.length || pool || site ? <NoMatch what="target" /> : answer.warnings.length === 0 && <Nothing what="targets" />)}
    </>
  );
}

function Pool({ name, all, up, shown, reset }: { name: string; all: number; up: number; shown: ActiveTarget[]; reset: string }) {
  const [isShown, show] = useState(false);
  return (
    <details class="rule" open>
      <summary>
        <b>
          <Wrapped text={name} />
        </b>
        <State kind={up === all ? "good" : "bad"}>{`${up} of ${all} up`}</State>
      </summary>
      <div class="pool-links">
        <PageLink page="service-discovery" parameters={{ pool: name }}>
          Discovered labels
        </PageLink>
        <button type="button" class="plain" onClick={() => show(true)}>
          Configuration
        </button>
      </div>
      {isShown && <PoolConfiguration pool={name} ring={shown[0]?.ring} close={() => show(false)} />}
      <GrowingTable
        label={`Targets of ${name}`}
        rows={shown}
        reset={reset}
        name={(target) => `${target.ring} ${target.scrapeUrl} ${JSON.stringify(target.labels)}`}
        below={(target) => (target.lastError || target.drops) && <TargetNotes target={target} />}
        columns={[
          {
            title: "Endpoint",
            share: 26,
            order: (target) => target.scrapeUrl,
            cell: (target) => (
              <a href={target.globalUrl} target="_blank" rel="noreferrer">
                <Wrapped text={target.scrapeUrl} />
              </a>
            ),
          },
          { title: "Labels", share: 36, cell: (target) => <LabelList labels={labelsOf(target)} without={target.labels.job === name ? ["job"] : []} /> },
          {
            title: "State",
            order: (target) => target.health,
            cell: (target) => <State kind={KINDS[target.health]}>{target.health === "unknown" ? "not scraped yet" : target.health}</State>,
          },
          {
            title: "Scraper",
            order: (target) => `${target.ring} ${target.scraper}`,
            cell: (target) => (
              <>
                {target.scraper} {target.ring && <span class="quiet">of ring {target.ring}</span>}
              </>
            ),
          },
          { title: "Last scrape", order: (target) => target.lastScrape, cell: (target) => <Ago time={target.lastScrape} /> },
          {
            title: "Took",
            isNumber: true,
            order: (target) => target.lastScrapeDuration,
            cell: (target) => <span title={`every ${target.scrapeInterval}, at most ${target.scrapeTimeout}`}>{roughDuration(target.lastScrapeDuration)}</span>,
          },
        ]}
      />
    </details>
  );
}

/** The error of a target, and the entries that keep some of its series from being stored. */
function TargetNotes({ target: { lastError, drops = [] } }: { target: ActiveTarget }) {
  return (
    <>
      {lastError && <div class="bad"><Wrapped text={lastError} /></div>}
      {drops.map(({ entry, series, description }) => (
        <div key={entry} class="quiet">
          <Wrapped text={`${count(series, "series", "series")} not stored as scraped: entry ${entry} of ringwood ctl drop list ${description}`} />
        </div>
      ))}
    </>
  );
}
