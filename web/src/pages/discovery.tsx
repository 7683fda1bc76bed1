/** What service discovery found, and what relabelling made of it: why a target is scraped, or is not. */

import { useMemo, useState } from "preact/hooks";

import type { Labels, RelabelStep, Targets } from "../api/types.ts";
import { Code, Failure, Filter, LabelList, PageLink, Remarks, State, Wrapped } from "../parts/basics.tsx";
import { NoMatch, Nothing, PoolChoice, Toggles, usePool } from "../parts/filters.tsx";
import { useGrowing } from "../parts/growing.tsx";
import { type Discovered, discoveredOf, type Found } from "../sites/discovered.ts";
import { useFleet } from "../sites/fleet.ts";
import { SiteChoice, SiteRemark } from "../sites/parts.tsx";
import { useAnswer } from "../state/answer.ts";
import { useListParameter, useParameter } from "../state/location.ts";
import { search } from "../text/filter.ts";
import { count, whole } from "../text/number.ts";
import { quote } from "../text/series.ts";

const UNKNOWN: Discovered = { listed: [], unlisted: 0, isKnown: false };

export default function DiscoveryPage() {
  const pool = usePool();
  const fleet = useFleet();
  const [site] = useParameter("site");
  const [filter, setFilter] = useParameter("search");
  const [state, setState] = useListParameter("state", ["active", "dropped"]);
  const { answer, error, again } = useAnswer<Targets>("targets", { state: "any", owners: true, scrapePool: pool || undefined }, 30);
  const { listed: all, unlisted, isKnown } = useMemo(() => (answer ? discoveredOf(answer.data, site, pool, fleet) : UNKNOWN), [answer, site, pool, fleet.label, fleet.sites]);
  const found = useMemo(() => {
    const wanted = all.filter((target) => state.length === 0 || state.includes(target.labels ? "active" : "dropped"));
    return search(filter, wanted, (target) => ({ texts: [target.pool], labels: { ...target.discovered, ...target.labels } }));
  }, [all, filter, state.join()]);
  const { shown, end } = useGrowing(found, site + pool + filter + state, 50);
  const dropped = all.filter((target) => target.labels === null).length;
  const hasWarnings = Boolean(answer?.warnings.length);
  return (
    <>
      <div class="controls">
        <h1>Service discovery</h1>
        <SiteChoice fleet={fleet} />
        <PoolChoice />
        <Filter value={filter} change={setFilter} placeholder="Address, pod, or any label=value" />
        <Toggles label="State" values={state} options={[["active", `${whole(all.length - dropped)} scraped`], ["dropped", `${whole(dropped + unlisted)} dropped`]]} change={setState} />
      </div>
      {isKnown && unlisted === 0 && !hasWarnings && (
        <p class="quiet">If a target is in no list, service discovery has not found it: check the pool's configuration, and the permissions of the scraper.</p>
      )}
      {unlisted > 0 && (
        <p class="remark">
          The list lacks {count(unlisted, "dropped target")}, because <code>keep_dropped_targets</code> limits how many each pool keeps.
        </p>
      )}
      <Failure error={error} again={again} />
      <Remarks warnings={answer?.warnings} infos={answer?.infos} />
      <SiteRemark site={fleet.sites.get(site)} />
      {shown.map((target) => (
        <Target key={`${target.ring} ${target.pool} ${JSON.stringify(target.discovered)}`} target={target} />
      ))}
      {end}
      {answer && found.length === 0 && (all.length || pool || site ? <NoMatch what="target" /> : !hasWarnings && <Nothing what="targets" />)}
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

/** What each relabelling rule does to a target. */
function Steps({ target }: { target: Found }) {
  const { answer, error } = useAnswer<{ steps: RelabelStep[] }>("targets/relabel_steps", { scrapePool: target.pool, ring: target.ring, labels: JSON.stringify(target.discovered) });
  const steps = answer?.data.steps ?? [];
  const outcome = (step: RelabelStep, before: RelabelStep | undefined) => {
    // As in Prometheus, `keep` stays false for all rules after the one that drops the target.
    if (before && !before.keep) return <span class="quiet">is not reached</span>;
    return step.keep ? <Changes before={before?.output ?? target.discovered} after={step.output} /> : <State kind="bad">drops the target</State>;
  };
  return (
    <div class="body">
      <Failure error={error} />
      <p>Discovered:</p>
      <LabelList labels={target.discovered} />
      <ol class="steps">
        {steps.map((step, index) => (
          <li key={index}>
            <Code text={ruleText(step.rule)} /> {outcome(step, steps[index - 1])}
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
