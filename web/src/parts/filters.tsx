/** Controls that narrow a list, and what a page says if the list is empty. */

import type { ComponentChildren } from "preact";

import { type KnownUser, readingEntries } from "../api/user.ts";
import { useAnswer } from "../state/answer.ts";
import { setParameters, useLocation } from "../state/location.ts";
import { changeSettings, DEFAULT_TENANT, useSettings } from "../state/settings.ts";
import { filterFault } from "../text/filter.ts";

/** Buttons of which any number are pressed. None means all. */
export function Toggles<T extends string>(props: {
  label: string;
  values: readonly T[];
  options: readonly (readonly [T, ComponentChildren])[];
  change: (values: T[]) => void;
}) {
  const { values, change } = props;
  return (
    <span class="choice" role="group" aria-label={props.label}>
      {props.options.map(([value, text]) => (
        <button key={value} type="button" aria-pressed={values.includes(value)} onClick={() => change(values.includes(value) ? values.filter((each) => each !== value) : [...values, value])}>
          {text}
        </button>
      ))}
    </span>
  );
}

/** The scrape pool of the URL: `pool` as in Prometheus 3, or `scrapePool` as in Prometheus 2. */
export function usePool(): string {
  const { parameters } = useLocation();
  return parameters.get("pool") ?? parameters.get("scrapePool") ?? "";
}

export function PoolChoice() {
  const pool = usePool();
  const pools = useAnswer<{ scrapePools: string[] }>("scrape_pools").answer?.data.scrapePools ?? [];
  return <NameChoice label="Pool" value={pool} names={pools} change={(name) => setParameters({ pool: name, scrapePool: "" })} />;
}

/** Chooses one of many names. The empty one means all. */
export function NameChoice({ label, value, names, change }: { label: string; value: string; names: string[]; change: (name: string) => void }) {
  return (
    <label class="field">
      {label}
      <select value={value} onChange={(event) => change(event.currentTarget.value)}>
        <option value="">all</option>
        {(value && !names.includes(value) ? [value, ...names] : names).map((name) => (
          <option key={name}>{name}</option>
        ))}
      </select>
    </label>
  );
}

/** Says that the filters of the URL leave nothing, and removes them. */
export function NoMatch({ what }: { what: string }) {
  const { parameters } = useLocation();
  return (
    <p class="quiet">
      {filterFault(parameters.get("search") ?? "") || `No ${what} matches.`}{" "}
      <button type="button" class="plain" onClick={() => setParameters({ search: "", state: "", health: "", site: "", pool: "", scrapePool: "" })}>
        Remove the filters
      </button>
    </p>
  );
}

/** Says that there is nothing, and of which tenant if one is chosen. `children` is the advice for the default tenant. */
export function Nothing({ what, children }: { what: string; children?: ComponentChildren }) {
  const { tenant } = useSettings();
  if (tenant) return <TenantRemark>has no {what}.</TenantRemark>;
  return (
    <p class="quiet">
      There are no {what}. {children}
    </p>
  );
}

/** A sentence about the chosen tenant; nothing for the default one. */
export function TenantRemark({ children }: { children: ComponentChildren }) {
  const { tenant } = useSettings();
  const user = useAnswer<KnownUser | null>(tenant ? "status/user" : null).answer?.data;
  if (!tenant) return null;
  const mayUseDefault = !user || readingEntries(user).some((entry) => entry.tenants.includes("*") || entry.tenants.includes(DEFAULT_TENANT));
  return (
    <p class="remark warning">
      The tenant <b>{tenant}</b> {children}{" "}
      {mayUseDefault && (
        <button type="button" class="plain" onClick={() => changeSettings({ tenant: "" })}>
          Use the tenant {DEFAULT_TENANT}
        </button>
      )}
    </p>
  );
}
