/** What service discovery found, and what relabelling made of it: why a target is scraped, or is not. */

import { useMemo, useState } from "preact/hooks";

import type { Labels, RelabelStep, Targets } from "../api/types.ts";
import { Code, Failure, Filter, LabelList, PageLink, Remarks, State, Wrapped } from "../parts/basics.tsx";
import { NoMatch, Nothing, PoolChoice, Toggles, usePool } from "../parts/filters.tsx";
import { useGrowing } from "../parts/growing.tsx";
import { useFleet } from "../sites/fleet.ts";
import { SiteChoice } from "../sites/parts.tsx";
import { useAnswer } from "../state/answer.ts";
import { useListParameter, useParameter } from "../state/location.ts";
import { search } from "../text/filter.ts";
import { whole } from "../text/number.ts";
import { quote } from "../text/series.ts";

interface Found {
  pool: string;
  /** The ring of scrapers that has the pool. Different sites may have different pools with one name. */
  ring: string | undefined;
  discovered: Labels;
  /** `null`: dropped. */
  labels: Labels | null;
}

export default function DiscoveryPage() {
  const pool = usePool();
  const fleet = useFleet();
  const [site] = useParameter("site");
  const [filter, setFilter] = useParameter("search");
  const [state, setState] = useListParameter("state", ["active", "dropped"]);
  const { answer, error, again } = useAnswer<Targets>("targets", { state: "any", owners: true, scrapePool: pool || undefined }, 30);
  const all = useMemo((): Found[] => {
    const { activeTargets = [], droppedTargets = [] } = answer?.data ?? {};
    const active = activeTargets.filter((target) => !site || (target.labels[fleet.label] ?? target.ringLabels?.[fleet.label]) === site);
    // A dropped target has no labels, so it belongs to the sites of its ring. A ring usually has the name of its site.
    const rings = new Set([site, ...active.map((target) => target.ring)]);
    const dropped = droppedTargets.filter((target) => !site || rings.has(target.ring));
    return [
      ...dropped.map((target) => ({ pool: target.scrapePool, ring: target.ring, discovered: target.discoveredLabels, labels: null })),
      ...active.map((target) => ({ pool: target.scrapePool, ring: target.ring, discovered: target.discoveredLabels, labels: target.labels })),
    ];
  }, [answer, site, fleet.label]);
  const found = useMemo(() => {
    const wanted = all.filter((target) => state.length === 0 || state.includes(target.labels ? "active" : "dropped"));
    return search(filter, wanted, (target) => ({ texts: [target.pool], labels: { ...target.discovered, ...target.labels } }));
  }, [all, filter, state.join()]);
  const { shown, end } = useGrowing(found, site + pool + filter + state, 50);
  const dropped = all.filter((target) => target.labels === null).length;
  // The counts are those of all sites together.
  const counted = site ? dropped : Object.values(answer?.data.droppedTargetCounts ?? {}).reduce((a, b) => a + b, 0);
  return (
    <>
      <div class="controls">
        <h1>Service discovery</h1>
        <SiteChoice fleet={fleet} />
        <PoolChoice />
        <Filter value={filter} change={setFilter} placeholder="Address, pod, or any label=value" />
        <Toggles label="State" values={state} options={[["active", `${whole(all.length - dropped)} scraped`], ["dropped", `${whole(counted)} dropped`]]} change={setState} />
      </div>
      <p class="quiet">If a target is in no list, service discovery has not found it: check the pool's configuration, and the permissions of the scraper.</p>
      <Failure error={error} again={again} />
      <Remarks warnings={answer?.warnings} infos={answer?.infos} />
      {shown.map((target) => (
        <Target key={`${target.ring} ${target.pool} ${JSON.stringify(target.discovered)}`} target={target} />
      ))}
      {end}
      {counted > dropped && !pool && <p class="quiet">{whole(counted - dropped)} dropped targets are not listed. Choose a pool to see more.</p>}
      {answer && found.length === 0 && (all.length || pool || site ? <NoMatch what="target" /> : <Nothing what="targets" />)}
    </>
  );
}

function Target({ target }: { target: Found }) {
  const [isOpen, open] = useState(false);
  const { __address__: address, ...others } = target.discovered;
  const about = Object.entries(others).find(([name]) => /_(pod|service|node|instance)_name$/.test(name))?.[1];
  return (
    <details class="rule" onToggle={(event) => open(event.currentTarget.open)}>
      <summary>
        {target.labels ? <State kind="good">scraped</State> : <State kind="quiet">dropped</State>}
        <b>
          <Wrapped text={address || about || "no address"} />
        </b>
        <span class="quiet">
          <Wrapped text={target.ring ? `${target.pool} of ring ${target.ring}` : target.pool} />
        </span>
        {target.labels ? <LabelList labels={target.labels} without={["job"]} /> : about && <span class="quiet">{about}</span>}
      </summary>
      {isOpen && <Steps target={target} />}
    </details>
  );
}

/** The labels after each relabelling rule. The rule that drops the target is the last one. */
function Steps({ target }: { target: Found }) {
  const { answer, error } = useAnswer<{ steps: RelabelStep[] }>("targets/relabel_steps", { scrapePool: target.pool, ring: target.ring, labels: JSON.stringify(target.discovered) });
  const steps = answer?.data.steps ?? [];
  const inputs = [target.discovered, ...steps.map((step) => step.output)];
  return (
    <div class="body">
      <Failure error={error} />
      <p>Discovered:</p>
      <LabelList labels={target.discovered} />
      <ol class="steps">
        {steps.map((step, index) => (
          <li key={index}>
            <Code text={ruleText(step.rule)} /> {step.keep ? <Changes before={inputs[index] ?? {}} after={step.output} /> : <State kind="bad">drops the target</State>}
          </li>
        ))}
      </ol>
      {answer && target.labels === null && steps.every((step) => step.keep) && (
        <p>No relabelling rule drops it. Another pool may scrape the same target, or it has no address.</p>
      )}
      {target.labels && (
        <p>
          <PageLink page="targets" parameters={{ pool: target.pool, search: `instance=${quote(target.labels.instance ?? "")}` }}>
            Its scrapes
          </PageLink>
        </p>
      )}
    </div>
  );
}

function ruleText(rule: Record<string, unknown>): string {
  const defaults: Record<string, string> = { separator: ";", regex: "(.*)", replacement: "$1" };
  return Object.entries(rule)
    .filter(([name, value]) => value !== defaults[name])
    .map(([name, value]) => `${name}: ${typeof value === "string" ? value : JSON.stringify(value)}`)
    .join(", ");
}

function Changes({ before, after }: { before: Labels; after: Labels }) {
  const changed = Object.fromEntries(Object.entries(after).filter(([name, value]) => before[name] !== value));
  const removed = Object.keys(before).filter((name) => !(name in after));
  if (Object.keys(changed).length + removed.length === 0) return <span class="quiet">changes nothing</span>;
  return (
    <>
      <LabelList labels={changed} /> {removed.length > 0 && <span class="quiet">removes <Wrapped text={removed.join(", ")} /></span>}
    </>
  );
}
