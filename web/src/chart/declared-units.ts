/** The metadata that give the unit of an expression. */

import { askMetadata } from "../query/metadata.ts";
import { useOutcome } from "../state/answer.ts";
import { type Node, selectors } from "../text/expression.ts";
import { type Declared, familyOf } from "../text/unit.ts";

/** The declared units of the metrics whose names do not end with one. Without metadata, values are shown as plain numbers. */
export function useDeclaredUnits(tree: Node | undefined): Declared {
  const all = new Set((tree ? selectors(tree) : []).map(({ name }) => name));
  const names = [...all].filter((name) => name && !/_(bytes|seconds|ratio)$/.test(familyOf(name)));
  const { answer } = useOutcome(JSON.stringify(names), async (signal) => {
    const units = await Promise.all(names.map(async (name) => [familyOf(name), (await askMetadata(name, signal))?.unit] as const));
    return Object.fromEntries(units.filter(([, unit]) => unit));
  });
  return answer ?? {};
}
