/** The lines of a chart by name. A click shows one line alone, with Ctrl it adds or removes one. */

import { useMemo } from "preact/hooks";

import { useGrowing } from "../parts/growing.tsx";
import { SeriesName } from "../parts/basics.tsx";
import type { Unit } from "../text/unit.ts";
import { notationOf } from "./notation.ts";
import { chosenLines, type Line } from "./plot.ts";

export function Legend({ lines, unit, chosen, choose }: { lines: Line[]; unit: Unit | null; chosen: ReadonlySet<string>; choose: (names: Set<string>) => void }) {
  const write = useMemo(() => {
    const values = lines.map(last).filter((value) => value !== null);
    const notation = notationOf(unit, values.reduce((most, value) => Math.max(most, Math.abs(value)), 0)).together(values);
    return (value: number | null) => (value === null ? "" : notation(value));
  }, [lines, unit?.base, unit?.isPerSecond]);
  const { shown, end } = useGrowing(lines, null, 50);
  const drawn = useMemo(() => new Set(chosenLines(lines, chosen)), [lines, chosen]);
  const click = (name: string, isAdded: boolean) => {
    const next = isAdded ? new Set(chosen) : new Set<string>();
    if (isAdded ? next.has(name) : chosen.size === 1 && chosen.has(name)) next.delete(name);
    else next.add(name);
    choose(next);
  };
  return (
    <div class="legend">
      {shown.map((line) => (
        <button
          key={`${line.isDashed}${line.name}`}
          type="button"
          aria-pressed={drawn.has(line)}
          title="Click: only this line. Ctrl and click: add or remove it."
          onClick={(event) => click(line.name, event.ctrlKey || event.metaKey)}
        >
          <i class={line.isDashed ? "dashed" : ""} style={{ background: line.colour }} />
          <SeriesName labels={line.labels} />
          <span class="last">{write(last(line))}</span>
        </button>
      ))}
      {end}
    </div>
  );
}

function last(line: Line): number | null {
  return line.values.findLast((each) => each !== null) ?? null;
}
