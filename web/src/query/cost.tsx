/** What a query has cost. The details say where the time went. */

import type { QueryResult } from "../api/types.ts";
import { roughDuration } from "../text/duration.ts";
import { bytes, count, whole } from "../text/number.ts";
import { Reads } from "./reads.tsx";

/** `notes` follow the cost in the summary. */
export function Cost({ took, data, notes = [] }: { took: number; data: QueryResult; notes?: string[] }) {
  const { timings, samples, work } = data.stats ?? {};
  return (
    <details class="cost">
      <summary>
        {data.resultType === "scalar" || data.resultType === "string" ? data.resultType : count(data.result.length, "series", "series")} in {roughDuration(took)}
        {samples && `, ${count(samples.totalQueryableSamples, "sample")}`}
        {notes.map((note) => `, ${note}`)}
      </summary>
      {timings && samples && (
        <dl>
          <dt>waiting for other queries</dt>
          <dd>{roughDuration(timings.execQueueTime)}</dd>
          <dt>preparation</dt>
          <dd>{roughDuration(timings.queryPreparationTime)}</dd>
          <dt>reading and evaluation</dt>
          <dd>{roughDuration(timings.innerEvalTime)}</dd>
          <dt>sorting</dt>
          <dd>{roughDuration(timings.resultSortTime)}</dd>
          <dt>transfer, and work of the browser</dt>
          <dd>{roughDuration(Math.max(0, took - timings.execTotalTime))}</dd>
          {samples.seriesTouched !== undefined && (
            <>
              <dt>series read</dt>
              <dd>{count(samples.seriesTouched, "series", "series")}</dd>
            </>
          )}
          <dt>most samples in memory</dt>
          <dd>{count(samples.peakSamples, "sample")}</dd>
          {work && work.slices > 0 && (
            <>
              <dt>slices</dt>
              <dd>
                {whole(work.slices)}, {whole(work.cachedSlices)} from the cache
                {work.sharedSlices > 0 && `, ${whole(work.sharedSlices)} from other queriers`}
              </dd>
            </>
          )}
          {work && work.keyRanges > 0 && (
            <>
              <dt>key ranges</dt>
              <dd>
                {whole(work.keyRanges)}, {whole(work.sharedKeyRanges)} from other queriers
              </dd>
            </>
          )}
          {work && (
            <>
              <dt>read from the bucket</dt>
              <dd>
                {bytes(work.bucketBytes)} in {count(work.bucketRequests, "request")}
              </dd>
            </>
          )}
        </dl>
      )}
      {data.reads && <Reads reads={data.reads} />}
    </details>
  );
}
