/** The page for queries. */

import { useEffect, useState } from "preact/hooks";

import { ShortLink } from "../parts/short-link.tsx";
import { Panel } from "../query/panel.tsx";
import { changed, NEW_PANEL, type PanelState, readPanels, writePanels } from "../query/panel-state.ts";
import { pageAddress, useLocation, visit } from "../state/location.ts";
import { parseDuration } from "../text/duration.ts";

const REFRESH = ["", "5s", "10s", "30s", "1m", "5m"];

export default function QueryPage() {
  const { parameters } = useLocation();
  const panels = readPanels(parameters);
  const refresh = parameters.get("refresh") ?? "";
  const [round, setRound] = useState(0);
  const update = () => setRound((count) => count + 1);

  useEffect(() => {
    const seconds = parseDuration(refresh);
    if (!seconds) return;
    const timer = setInterval(() => document.hidden || update(), Math.max(1, seconds) * 1000);
    return () => clearInterval(timer);
  }, [refresh]);

  const show = (next: PanelState[], every = refresh) => {
    const written = writePanels(next);
    if (every) written.set("refresh", every);
    visit(pageAddress("query", written));
  };
  const replace = (index: number, ...replacement: PanelState[]) => show(panels.toSpliced(index, 1, ...replacement));
  return (
    <>
      <div class="controls quiet-controls">
        <h1>Query</h1>
        <label>
          Refresh{" "}
          <select value={refresh} onChange={(event) => show(panels, event.currentTarget.value)}>
            {REFRESH.map((every) => (
              <option key={every} value={every}>
                {every || "never"}
              </option>
            ))}
          </select>
        </label>
        <button type="button" onClick={() => show([...panels, NEW_PANEL])}>
          Add panel
        </button>
        <ShortLink target={`query?${parameters}`} />
      </div>
      {panels.map((panel, index) => (
        <Panel
          key={index}
          state={panel}
          round={round}
          hasFocus={index === panels.length - 1 && !panel.expression}
          change={(change) => replace(index, changed(panel, change))}
          run={update}
          duplicate={() => replace(index, panel, panel)}
          remove={panels.length > 1 ? () => replace(index) : undefined}
        />
      ))}
    </>
  );
}
