/** Finds metrics by name and help text, and builds a selector by clicks. */

import { useState } from "preact/hooks";

import { Code, Failure, Filter, Wrapped } from "../parts/basics.tsx";
import { Dialog } from "../parts/dialog.tsx";
import { useGrowing } from "../parts/growing.tsx";
import { useAnswer, useOutcome } from "../state/answer.ts";
import { whole } from "../text/number.ts";
import { quote, selector } from "../text/series.ts";
import { askMetadata, isCounter, type MetadataByName, metadataOf } from "./metadata.ts";

const MAX_NAMES = 1000;
const RECENT = 3 * 3600;

export function Explorer({ close, use }: { close: () => void; use: (text: string) => void }) {
  const [search, setSearch] = useState("");
  const [metric, setMetric] = useState("");
  const header = metric ? (
    <button type="button" onClick={() => setMetric("")}>
      All metrics
    </button>
  ) : (
    <Filter value={search} change={setSearch} placeholder="Search in names" label="Search metrics" />
  );
  return (
    <Dialog label="Metrics" class="explorer" header={header} close={close}>
      {metric ? <LabelChoice metric={metric} use={use} /> : <Metrics search={search} choose={setMetric} />}
    </Dialog>
  );
}

function Metrics({ search, choose }: { search: string; choose: (metric: string) => void }) {
  const [start] = useState(() => Math.floor(Date.now() / 1000) - RECENT);
  const pattern = `(?i).*${search.trim().split(/\s+/).map((word) => word.replace(/\W/g, ".")).join(".*")}.*`;
  const names = useAnswer<string[]>("label/__name__/values", {
    "match[]": search.trim() ? [`{__name__=~${quote(pattern)}}`] : [],
    start,
    limit: MAX_NAMES,
  });
  const metadata = useAnswer<MetadataByName>("metadata", { limit: 5000, limit_per_metric: 1 });
  const found = names.answer?.data ?? [];
  const { shown, end } = useGrowing(found, search);
  const about = (name: string) => metadataOf(name, metadata.answer?.data ?? {});
  return (
    <>
      <Failure error={names.error} />
      <ul class="metrics">
        {shown.map((name) => (
          <li key={name}>
            <button type="button" class="plain code" onClick={() => choose(name)}>
              <Wrapped text={name} />
            </button>
            <span class="quiet">
              {[about(name)?.type, about(name)?.help].filter(Boolean).join(" · ")}
            </span>
          </li>
        ))}
      </ul>
      {end}
      {names.answer && found.length === 0 && <p class="quiet">No metric has this name.</p>}
      {found.length === MAX_NAMES && <p class="quiet">These are the first {whole(MAX_NAMES)}. Search for more.</p>}
    </>
  );
}

function LabelChoice({ metric, use }: { metric: string; use: (text: string) => void }) {
  const [chosen, choose] = useState<Record<string, string>>({});
  const [start] = useState(() => Math.floor(Date.now() / 1000) - RECENT);
  const text = selector({ __name__: metric, ...chosen });
  const names = useAnswer<string[]>("labels", { "match[]": [selector({ __name__: metric })], start });
  const hasRate = useOutcome(metric, async (signal) => isCounter(metric, await askMetadata(metric, signal)));
  const others = (names.answer?.data ?? []).filter((name) => name !== "__name__");
  return (
    <>
      <p class="controls">
        <Code text={text} />
        <button type="button" class="main" onClick={() => use(text)}>
          Use
        </button>
        {hasRate.answer && (
          <button type="button" onClick={() => use(`rate(${text}[5m])`)}>
            Use its rate
          </button>
        )}
      </p>
      <Failure error={names.error ?? hasRate.error} />
      {others.map((name) => (
        <Values
          key={name}
          name={name}
          text={selector(without({ __name__: metric, ...chosen, [name]: undefined }))}
          chosen={chosen[name]}
          start={start}
          choose={(value) => choose(without({ ...chosen, [name]: value }))}
        />
      ))}
    </>
  );
}

function without(labels: Record<string, string | undefined>): Record<string, string> {
  return Object.fromEntries(Object.entries(labels).filter((entry): entry is [string, string] => entry[1] !== undefined));
}

/** `text` selects by the other labels only, so that the values stay while one of them is chosen. */
function Values(props: { name: string; text: string; start: number; chosen?: string; choose: (value?: string) => void }) {
  const { answer } = useAnswer<string[]>(`label/${encodeURIComponent(props.name)}/values`, { "match[]": [props.text], start: props.start, limit: 200 });
  const values = answer?.data ?? [];
  return (
    <div class="values">
      <b>{props.name}</b>{" "}
      {values.map((value) => (
        <button key={value} type="button" class="label" aria-pressed={props.chosen === value} onClick={() => props.choose(props.chosen === value ? undefined : value)}>
          <Wrapped text={value} />
        </button>
      ))}
      {values.length === 200 && <span class="quiet"> and more</span>}
    </div>
  );
}
