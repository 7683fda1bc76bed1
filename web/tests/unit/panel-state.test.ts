import assert from "node:assert/strict";
import { test } from "node:test";

import { NEW_PANEL, readPanels, writePanels } from "../../src/query/panel-state.ts";

const read = (text: string) => readPanels(new URLSearchParams(text));

test("links of older versions of Prometheus show the same", () => {
  assert.deepEqual(read("g0.expr=up&g0.tab=0&g0.stacked=1&g0.range_input=2h&g0.end_input=2026-12-22%2013:05&g0.step_input=15"), [
    { ...NEW_PANEL, expression: "up", tab: "graph", mode: "stacked", range: 7200, end: Date.UTC(2026, 11, 22, 13, 5) / 1000, step: 15 },
  ]);
  assert.deepEqual(read("g0.expr=up&g0.tab=1"), [{ ...NEW_PANEL, expression: "up" }]);
  assert.deepEqual(read(""), [NEW_PANEL]);
});

test("panels come back from their URL", () => {
  const panels = [
    { ...NEW_PANEL, expression: 'up{a="&"} == 0', tab: "explain" as const },
    {
      expression: "x",
      tab: "graph" as const,
      range: 90,
      end: 1797941232,
      density: "high" as const,
      step: 0.5,
      mode: "heatmap" as const,
      fromZero: true,
      isLogarithmic: true,
      hasExemplars: true,
      hasUnits: false,
      compare: 604800,
      hasThreshold: true,
      hold: 300,
      keep: 60,
      lines: ['x{a="1,2"}', "limit"],
      selector: "x offset 1m",
      hasColumns: true,
    },
  ];
  assert.deepEqual(read(writePanels(panels).toString()), panels);
});
