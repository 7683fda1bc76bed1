/** Evaluates a recording rule over the past. It goes on only while it is shown. */

import { useEffect, useState } from "preact/hooks";

import { submit } from "../api/client.ts";
import { count } from "../text/number.ts";
import { formatTime, readTime } from "../text/time.ts";
import { Failure } from "./basics.tsx";
import { DurationInput } from "./duration-input.tsx";

interface Progress {
  /** `null` when the range is complete. */
  start: number | null;
  end: number;
  samples: number;
  error?: Error;
}

export function Backfill({ record }: { record: string }) {
  const [seconds, setSeconds] = useState(86_400);
  const [progress, setProgress] = useState<Progress>();
  useEffect(() => {
    if (!progress || progress.start === null || progress.error) return;
    const { start, end, samples } = progress;
    // The answer is ignored after Stop.
    const advance = (next: Progress) => setProgress((current) => (current === progress ? next : current));
    submit<{ samples: number; next?: string }>("rules/backfill", { record, start, end }).then(
      (done) => advance({ start: done.next ? readTime(done.next) : null, end, samples: samples + done.samples }),
      (error) => advance({ ...progress, error }),
    );
  }, [progress]);
  const isRunning = progress !== undefined && progress.start !== null;
  const begin = (end: number) => setProgress({ start: end - seconds, end, samples: 0 });
  return (
    <div class="controls">
      <DurationInput label="The last" value={seconds} change={setSeconds} />
      <button type="button" onClick={() => (isRunning ? setProgress(undefined) : begin(Math.floor(Date.now() / 1000)))}>
        {isRunning ? "Stop" : "Start"}
      </button>
      {progress && (
        <span role="status">
          {count(progress.samples, "sample")} stored. {progress.start === null ? "Done." : `Now at ${formatTime(progress.start)}: keep this open.`}
        </span>
      )}
      <Failure error={progress?.error} again={() => progress && setProgress({ ...progress, error: undefined })} />
    </div>
  );
}
