/** A form for a new silence, with the alerts that it would mute. */

import { useState } from "preact/hooks";

import { ApiError, tell } from "../api/client.ts";
import type { Labels } from "../api/types.ts";
import { Failure } from "../parts/basics.tsx";
import { TimeField } from "../parts/time-input.tsx";
import { useAnswer } from "../state/answer.ts";
import { recall, remember, useSettings } from "../state/settings.ts";
import { formatDuration, parseDuration } from "../text/duration.ts";
import { formatTime, parseTime, TIME_FORMATS } from "../text/time.ts";
import type { ManagedAlert } from "./muting.ts";
import { Preview } from "./preview.tsx";
import { defaultWeekly, type Weekly, WeeklyInput } from "./schedules.tsx";
import { fault, fromOperator, operator, type SilenceMatcher } from "./silence.ts";

const LENGTHS = ["30m", "2h", "8h", "1d", "7d"];
/** The comment by which rulers know a silence that they renew, and its first length. */
const RENEWED = { mark: "[until resolved]", length: "10m" };

export function SilenceForm({ labels, done }: { labels: Labels; done: () => void }) {
  useSettings();
  const given = Object.entries(labels).map(([name, value]) => ({ name, value, isRegex: false, isEqual: true }));
  const [matchers, setMatchers] = useState<SilenceMatcher[]>(given.length ? given : [{ name: "alertname", value: "", isRegex: false, isEqual: true }]);
  const [startText, setStartText] = useState("");
  const [length, setLength] = useState("2h");
  const [author, setAuthor] = useState(recall("author", ""));
  const [comment, setComment] = useState("");
  const [error, setError] = useState<Error>();
  const [isSending, setSending] = useState(false);
  const canRenew = useAnswer<Record<string, string>>("status/flags").answer?.data["alertmanager.renew-silences"] === "true";
  const [isRenewed, setRenewed] = useState(false);
  const [weekly, setWeekly] = useState<Weekly | null>(null);
  const seconds = parseDuration(length);
  const start = weekly ? null : parseTime(startText);
  const from = start ?? Date.now() / 1000;
  const preview = useAnswer<ManagedAlert[]>(fault(matchers) ? null : "alertmanagers/preview", { silence: JSON.stringify({ matchers }) }, 15);
  const wrong =
    fault(matchers) ||
    refusalOf(preview.error) ||
    (start === undefined ? `${startText} is not a time. ${TIME_FORMATS}` : "") ||
    (seconds ? "" : `${length || "Nothing"} is no duration, such as 2h.`);

  const change = (index: number, changed: Partial<SilenceMatcher>) => setMatchers(matchers.map((each, at) => (at === index ? { ...each, ...changed } : each)));
  const submit = async (event: Event) => {
    event.preventDefault();
    remember("author", author);
    setSending(true);
    try {
      const time = (at: number) => new Date(at * 1000).toISOString();
      const text = isRenewed ? `${RENEWED.mark} ${comment}` : comment;
      // Alertmanager moves a past start to its own present. The present of a browser whose clock is ahead would delay the silence.
      const startsAt = time(start ?? 0);
      if (weekly) await tell("alertmanagers/schedules", "POST", { matchers, ...weekly, duration: formatDuration(seconds ?? 0), createdBy: author, comment });
      else await tell("alertmanagers/silences", "POST", { matchers, startsAt, endsAt: time(from + (seconds ?? 0)), createdBy: author, comment: text });
      done();
    } catch (fault) {
      setError(fault as Error);
      setSending(false);
    }
  };
  return (
    <form class="silence" onSubmit={submit}>
      <fieldset>
        <legend>Alerts with these labels</legend>
        {matchers.map((matcher, index) => (
          <div key={index} class="matcher">
            <input aria-label="Label" autocapitalize="off" value={matcher.name} onInput={(event) => change(index, { name: event.currentTarget.value.trim() })} />
            <select aria-label="Operator" value={operator(matcher)} onChange={(event) => change(index, fromOperator(event.currentTarget.value))}>
              {["=", "!=", "=~", "!~"].map((each) => (
                <option key={each}>{each}</option>
              ))}
            </select>
            <input aria-label="Value" autocapitalize="off" value={matcher.value} onInput={(event) => change(index, { value: event.currentTarget.value })} />
            <button type="button" aria-label={`Remove the matcher for ${matcher.name}`} onClick={() => setMatchers(matchers.toSpliced(index, 1))}>
              ×
            </button>
          </div>
        ))}
        <button type="button" onClick={() => setMatchers([...matchers, { name: "", value: "", isRegex: false, isEqual: true }])}>
          Add matcher
        </button>
      </fieldset>
      <div class="controls">
        <label>
          <input type="checkbox" checked={weekly !== null} onChange={() => setWeekly(weekly ? null : defaultWeekly())} /> Every week
        </label>
        {weekly ? <WeeklyInput value={weekly} change={setWeekly} /> : <TimeField label="From" text={startText} write={setStartText} isFixed={start !== null} />}
        <label>
          for <input class="duration" autocapitalize="off" value={length} list="lengths" onInput={(event) => setLength(event.currentTarget.value)} />
        </label>
        <datalist id="lengths">
          {LENGTHS.map((each) => (
            <option key={each}>{each}</option>
          ))}
        </datalist>
        {!!seconds && !weekly && start !== undefined && <span class="quiet">{`until ${formatTime(Math.round(from + seconds))} (${formatDuration(seconds)})`}</span>}
        {canRenew && !weekly && (
          <label>
            <input type="checkbox" checked={isRenewed} onChange={() => (setRenewed(!isRenewed), isRenewed || setLength(RENEWED.length))} /> I am on it: renew it
            until the alerts end
          </label>
        )}
      </div>
      <div class="controls">
        <label class="field">
          Your name <input required value={author} onInput={(event) => setAuthor(event.currentTarget.value)} />
        </label>
        <label class="field">
          Comment <input required size={50} value={comment} onInput={(event) => setComment(event.currentTarget.value)} />
        </label>
        <button type="submit" class="main" disabled={wrong !== "" || isSending}>
          Create silence
        </button>
      </div>
      <Failure error={error} />
      {wrong ? <p class="remark warning">{wrong}</p> : <Preview loaded={preview} />}
      <p class="quiet">An alert that ends while it is silenced sends no message that it is resolved. Incidents that it has opened elsewhere stay open.</p>
    </form>
  );
}

/** Why the server refuses the matchers; empty if it does not. Other failures of the preview must not keep anyone from silencing. */
function refusalOf(error: Error | undefined): string {
  return error instanceof ApiError && (error.kind === "bad_data" || error.kind === "forbidden") ? error.message : "";
}
