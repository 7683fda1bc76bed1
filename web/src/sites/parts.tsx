/** The filter by site, and what pages say about a site that is behind. */

import { PageLink } from "../parts/basics.tsx";
import { NameChoice } from "../parts/filters.tsx";
import { useParameter } from "../state/location.ts";
import { roughDuration } from "../text/duration.ts";
import type { Fleet } from "./fleet.ts";
import { isBehind, type Site } from "./site.ts";

export const STATE_WORDS = { silent: "silent", late: "late", refused: "losing series", unknown: "not known", onTime: "on time" } as const;

/** Nothing in a cluster without sites. */
export function SiteChoice({ fleet }: { fleet: Fleet }) {
  const [site, setSite] = useParameter("site");
  if (!site && fleet.sites.size === 0) return null;
  return <NameChoice label="Site" value={site} names={[...fleet.sites.keys()].sort()} change={setSite} />;
}

/** Says that the chosen site is behind, if it is. */
export function SiteRemark({ site }: { site: Site | undefined }) {
  if (!site || !isBehind(site)) return null;
  return (
    <p class="remark warning">
      The site{" "}
      <PageLink page="sites" parameters={{ search: site.name }}>
        {site.name}
      </PageLink>{" "}
      is {STATE_WORDS[site.state]}: {sampleAge(site)}.
    </p>
  );
}

export function sampleAge({ latenessSeconds }: Site): string {
  return latenessSeconds === null ? "it has no recent samples" : `its samples are ${roughDuration(latenessSeconds)} old`;
}
