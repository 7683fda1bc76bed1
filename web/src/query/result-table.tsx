/** The result of an instant query. */

import type { ComponentChildren } from "preact";

import type { Histogram, HistogramPoint, InstantSeries, Labels, Point, QueryResult } from "../api/types.ts";
import { SeriesName } from "../parts/basics.tsx";
import { type Column, GrowingTable } from "../parts/growing.tsx";
import { labelNames, selector } from "../text/series.ts";
import { formatTime } from "../text/time.ts";

interface Props {
  data: QueryResult;
  cost: ComponentChildren;
  hasColumns: boolean;
  setColumns: (hasColumns: boolean) => void;
}

export function ResultTable({ data, cost, hasColumns, setColumns }: Props) {
  if (data.resultType === "scalar" || data.resultType === "string") {
    return (
      <>
        <p>
          <b class="value">{data.result[1]}</b>
        </p>
        {cost}
      </>
    );
  }
  const rows: InstantSeries[] | { metric: Labels; values?: Point[]; histograms?: HistogramPoint[] }[] = data.result;
  const names = labelNames(data.result);
  const value: Column<(typeof rows)[number]> = {
    title: "Value",
    isNumber: true,
    order: (row) => Number("value" in row ? row.value?.[1] : "histogram" in row ? row.histogram?.[1].count : 0),
    cell: (row) => <Value row={row} />,
  };
  const series: Column<(typeof rows)[number]> = { title: "Series", share: 80, order: (row) => selector(row.metric), cell: (row) => <SeriesName labels={row.metric} /> };
  const labels = names.map((name): Column<(typeof rows)[number]> => ({
    title: name === "__name__" ? "metric" : name,
    order: (row) => row.metric[name] ?? "",
    cell: (row) => row.metric[name] ?? "",
  }));
  return (
    <>
      <div class="controls spread">
        {cost}
        <label class="quiet">
          <input type="checkbox" checked={hasColumns} onChange={(event) => setColumns(event.currentTarget.checked)} /> A column for each label
        </label>
      </div>
      <GrowingTable label="Result" columns={[...(hasColumns ? labels : [series]), value]} rows={rows} name={(row) => selector(row.metric)} reset={data} keepsColumns={hasColumns} />
    </>
  );
}

type Row = InstantSeries | { values?: Point[]; histograms?: HistogramPoint[] };

function Value({ row }: { row: Row }) {
  if ("value" in row && row.value) return <span class="value">{row.value[1]}</span>;
  if ("histogram" in row && row.histogram) return <HistogramValue histogram={row.histogram[1]} />;
  const { values = [], histograms = [] } = row as { values?: Point[]; histograms?: HistogramPoint[] };
  return (
    <span class="value">
      {values.map(([time, value]) => (
        <div key={time}>
          {value} <span class="quiet">@ {formatTime(time, false)}</span>
        </div>
      ))}
      {histograms.map(([time, histogram]) => (
        <div key={time}>
          <HistogramValue histogram={histogram} /> <span class="quiet">@ {formatTime(time, false)}</span>
        </div>
      ))}
    </span>
  );
}

const CLOSED = ["(", "[", "(", "["];
const ENDS = ["]", ")", ")", "]"];

/** The number of observations, their sum, and a bar for each bucket. */
function HistogramValue({ histogram }: { histogram: Histogram }) {
  const buckets = histogram.buckets ?? [];
  const most = Math.max(...buckets.map((bucket) => Number(bucket[3])), 0);
  return (
    <details class="histogram">
      <summary>
        count {histogram.count}, sum {histogram.sum}
      </summary>
      {buckets.map(([bounds, from, to, observed]) => (
        <div key={`${from} ${to}`} class="bucket">
          <span>
            {CLOSED[bounds]}
            {from}, {to}
            {ENDS[bounds]}
          </span>
          <meter min={0} max={most} value={Number(observed)} />
          <span>{observed}</span>
        </div>
      ))}
    </details>
  );
}
