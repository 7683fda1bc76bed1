/** The metadata that give the unit of an expression. */

import { useEffect, useState } from "preact/hooks";

import { ask } from "../api/client.ts";
import type { Metadata } from "../api/types.ts";
import { useSettings } from "../state/settings.ts";
import { type Node, selectors } from "../text/expression.ts";
import { type Declared, familyOf } from "../text/unit.ts";

/** The declared units of the metrics whose names do not end with one. */
export function useDeclaredUnits(tree: Node | undefined): Declared {
  const { tenant } = useSettings();
  const [declared, show] = useState<Declared>({});
  useEffect(() => {
    const ending = new AbortController();
    const unknown = (tree ? selectors(tree) : []).map(({ name }) => name).filter((name) => name && !/_(bytes|seconds|ratio)$/.test(familyOf(name)));
    const asked = [...new Set(unknown.flatMap((name) => [name, familyOf(name)]))].map(async (metric) => {
      const { data } = await ask<Record<string, Metadata[]>>("metadata", { metric, limit_per_metric: 1 }, ending.signal);
      return [metric, data[metric]?.[0]?.unit || undefined] as const;
    });
    // Without metadata, the values are shown as plain numbers.
    void Promise.allSettled(asked).then((all) => {
      if (!ending.signal.aborted) show(Object.fromEntries(all.flatMap((each) => (each.status === "fulfilled" ? [each.value] : []))));
    });
    return () => ending.abort();
  }, [tree, tenant]);
  return declared;
}
