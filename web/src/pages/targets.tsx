/** The targets of each scrape pool. */

import { useMemo, useState } from "preact/hooks";

import type { ActiveTarget, Targets } from "../api/types.ts";
import { Ago, Choice, Failure, Filter, LabelList, matcher, PageLink, Remarks, State } from "../parts/basics.tsx";
import { GrowingTable, useGrowing } from "../parts/growing.tsx";
import { PoolConfiguration } from "../parts/pool-configuration.tsx";
import { useAnswer } from "../state/answer.ts";
import { useParameter } from "../state/location.ts";
import { roughDuration } from "../text/duration.ts";
import { whole } from "../text/number.ts";

const KINDS = { up: "good", down: "bad", unknown: "quiet" } as const;

export default function TargetsPage() {
  const [pool, setPool] = useParameter("scrapePool");
  const [filter, setFilter] = useParameter("search");
  const [health, setHealth] = useParameter("health", "all");
  const pools = useAnswer<{ scrapePools: string[] }>("scrape_pools");
  const { answer, error, again } = useAnswer<Targets>("targets", { state: "active", owners: true, scrapePool: pool || undefined }, 10);
  const targets = answer?.data.activeTargets ?? [];
  const byPool = useMemo(() => {
    const matches = matcher(filter);
    const found = new Map<string, { all: number; up: number; shown: ActiveTarget[] }>();
    for (const target of targets) {
      const entry = found.get(target.scrapePool) ?? { all: 0, up: 0, shown: [] };
      found.set(target.scrapePool, entry);
      entry.all++;
      if (target.health === "up") entry.up++;
      const isWanted = health === "all" || target.health === health;
      if (isWanted && (!filter || matches([target.scrapePool, target.scrapeUrl, target.lastError, target.ring, target.scraper, ...Object.values(target.labels)].join(" ")))) entry.shown.push(target);
    }
    return [...found].filter(([, entry]) => entry.shown.length > 0).sort(([a, x], [b, y]) => Number(x.up === x.all) - Number(y.up === y.all) || a.localeCompare(b));
  }, [answer, filter, health]);
  const { shown, end } = useGrowing(byPool, pool + filter + health, 10);
  const number = (state: string) => whole(targets.filter((target) => target.health === state).length);
  return (
    <>
      <div class="controls">
        <h1>Targets</h1>
        <label>
          Pool{" "}
          <select value={pool} onChange={(event) => setPool(event.currentTarget.value)}>
            <option value="">all</option>
            {pools.answer?.data.scrapePools.map((name) => <option key={name}>{name}</option>)}
          </select>
        </label>
        <Filter value={filter} change={setFilter} placeholder="Address, label, error, ring, scraper" />
        <Choice
          label="State"
          value={health}
          options={[["all", "All"], ["up", `${number("up")} up`], ["down", `${number("down")} down`], ["unknown", `${number("unknown")} not scraped yet`]]}
          change={setHealth}
        />
        <PageLink page="service-discovery">Is a target missing?</PageLink>
      </div>
      <Failure error={error} again={again} />
      <Remarks warnings={answer?.warnings} infos={answer?.infos} />
      {shown.map(([name, entry]) => (
        <Pool key={name} name={name} {...entry} reset={filter + health} />
      ))}
      {end}
      {answer && byPool.length === 0 && <p class="quiet">{targets.length ? "No target matches." : "There are no targets."}</p>}
    </>
  );
}

function Pool({ name, all, up, shown, reset }: { name: string; all: number; up: number; shown: ActiveTarget[]; reset: string }) {
  const [isShown, show] = useState(false);
  return (
    <details class="rule" open>
      <summary>
        <b>{name}</b> <State kind={up === all ? "good" : "bad"}>{`${up} of ${all} up`}</State>
      </summary>
      <div class="corner">
        <PageLink page="service-discovery" parameters={{ scrapePool: name }}>
          Discovered labels
        </PageLink>
        <button type="button" class="plain" onClick={() => show(true)}>
          Configuration
        </button>
      </div>
      {isShown && <PoolConfiguration pool={name} close={() => show(false)} />}
      <GrowingTable
        label={`Targets of ${name}`}
        rows={shown}
        reset={reset}
        name={(target) => `${target.ring} ${target.scrapeUrl} ${JSON.stringify(target.labels)}`}
        columns={[
          {
            title: "Endpoint",
            order: (target) => target.scrapeUrl,
            cell: (target) => (
              <a href={target.globalUrl} target="_blank" rel="noreferrer">
                {target.scrapeUrl}
              </a>
            ),
          },
          { title: "Labels", cell: (target) => <LabelList labels={target.labels} without={["job"]} /> },
          {
            title: "State",
            order: (target) => target.health,
            cell: (target) => (
              <>
                <State kind={KINDS[target.health]}>{target.health === "unknown" ? "not scraped yet" : target.health}</State>
                {target.lastError && <div class="bad">{target.lastError}</div>}
              </>
            ),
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
