/** Rule groups as they are for one site. */

import type { Rule, RuleGroup } from "../api/types.ts";
import { count, whole } from "../text/number.ts";
import type { Fleet } from "./fleet.ts";
import { ringsOf } from "./site.ts";

/** How rulers name the file of a ring's own rules. */
const FILE_OF_RING = /^PrometheusRule \S+ of ring (\S+)$/;

/** The remark about omitted results names this many sites, and counts the others. */
const NAMED_SITES = 5;

/** Says for which sites a rule omits results; `undefined` if it omits none. */
export function omissionsOf(rule: Rule): string | undefined {
  const omitted = Object.entries((rule.type === "recording" && rule.omittedResults) || {});
  if (omitted.length === 0) return undefined;
  const named = omitted.slice(0, NAMED_SITES).map(([site, number]) => `${whole(number)} for ${site}`);
  if (omitted.length > NAMED_SITES) named.push(`and others for ${count(omitted.length - NAMED_SITES, "more site")}`);
  return `The rule omits the results that a site pushes itself: ${named.join(", ")}.`;
}

/** Leaves out the rules, alerts, omissions and failures of other sites. Without a site, nothing is left out. */
export function groupsOfSite(groups: RuleGroup[], site: string, { label, sites }: Pick<Fleet, "label" | "sites">): RuleGroup[] {
  if (!site) return groups;
  if (!label) return [];
  const rings = ringsOf(site, sites);
  const applies = (group: RuleGroup) => {
    const owner = FILE_OF_RING.exec(group.file)?.[1];
    const hasAlerts = group.rules.some((rule) => rule.type === "alerting" && rule.alerts?.length);
    return owner === undefined || rings.includes(owner) || group.siteSets !== undefined || hasAlerts;
  };
  return groups.map((group) => groupOfSite(group, site, label)).filter(applies);
}

function groupOfSite(group: RuleGroup, site: string, label: string): RuleGroup {
  const own = (names: string[]) => names.filter((name) => name === site);
  const sets = group.siteSets?.filter((set) => set.sites.includes(site));
  const siteSets = sets?.map(({ ruler, late, failing }) => ({ ruler, sites: [site], late: own(late), failing: own(failing) }));
  const succeeds = siteSets?.some((set) => set.failing.length === 0);
  const withOwnHealth = (rule: Rule): Rule => (succeeds && rule.health === "err" ? { ...rule, health: "ok", lastError: undefined } : rule);
  return { ...group, siteSets, rules: group.rules.map((rule) => withOwnAlerts(withOwnOmissions(withOwnHealth(rule), site), site, label)) };
}

function withOwnOmissions(rule: Rule, site: string): Rule {
  if (rule.type !== "recording" || !rule.omittedResults) return rule;
  return { ...rule, omittedResults: Object.fromEntries(Object.entries(rule.omittedResults).filter(([name]) => name === site)) };
}

function withOwnAlerts(rule: Rule, site: string, label: string): Rule {
  if (rule.type !== "alerting" || !rule.alerts?.length) return rule;
  const alerts = rule.alerts.filter((alert) => alert.labels[label] === site);
  const state = (["firing", "pending"] as const).find((each) => alerts.some((alert) => alert.state === each));
  return { ...rule, alerts, state: state ?? "inactive" };
}
