/** Silences that are repeated every week. */

import { Code, Failure } from "../parts/basics.tsx";
import { ChangeButton } from "../parts/change-button.tsx";
import { GrowingTable } from "../parts/growing.tsx";
import type { Loaded } from "../state/answer.ts";
import { formatTime, readTime } from "../text/time.ts";
import { matchersText, type SilenceMatcher } from "./silence.ts";

const WEEKDAYS = ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"];

export interface Weekly {
  weekdays: string[];
  start: string;
  timeZone: string;
}

export interface Scheduled {
  id: string;
  schedule?: Weekly & { matchers: SilenceMatcher[]; duration: string; createdBy: string; comment: string };
  next?: string;
  error?: string;
}

export function defaultWeekly(): Weekly {
  return { weekdays: [], start: "22:00", timeZone: Intl.DateTimeFormat().resolvedOptions().timeZone };
}

export function WeeklyInput({ value, change }: { value: Weekly; change: (value: Weekly) => void }) {
  const has = (day: string) => value.weekdays.includes(day.toLowerCase());
  const toggle = (day: string) => change({ ...value, weekdays: WEEKDAYS.filter((each) => has(each) !== (each === day)).map((each) => each.toLowerCase()) });
  return (
    <>
      <span class="choice" role="group" aria-label="Weekdays">
        {WEEKDAYS.map((day) => (
          <button key={day} type="button" aria-label={day} aria-pressed={has(day)} onClick={() => toggle(day)}>
            {day.slice(0, 3)}
          </button>
        ))}
      </span>
      <label>
        at <input type="time" required value={value.start} onInput={(event) => change({ ...value, start: event.currentTarget.value })} />
      </label>
      <input aria-label="Time zone" required list="zones" value={value.timeZone} onInput={(event) => change({ ...value, timeZone: event.currentTarget.value })} />
      <datalist id="zones">
        {Intl.supportedValuesOf("timeZone").map((zone) => (
          <option key={zone}>{zone}</option>
        ))}
      </datalist>
    </>
  );
}

export function Schedules({ loaded, refusal, remove }: { loaded: Loaded<Scheduled[]>; refusal: string | undefined; remove: (id: string) => void }) {
  if (!loaded.answer?.data.length) return <Failure error={loaded.error} again={loaded.again} />;
  return (
    <>
      <h2>Every week</h2>
      <GrowingTable
        label="Schedules"
        rows={loaded.answer.data}
        name={({ id }) => id}
        columns={[
          { title: "Alerts", share: 30, cell: ({ schedule, error }) => (schedule ? <Code text={matchersText(schedule.matchers)} /> : <span class="bad">{error}</span>) },
          { title: "When", cell: ({ schedule: it }) => it && `${it.weekdays.join(", ")} at ${it.start} ${it.timeZone}, for ${it.duration}` },
          { title: "Next", order: ({ next }) => next ?? "", cell: ({ next }) => next && formatTime(readTime(next) ?? 0) },
          { title: "Comment", cell: ({ schedule }) => schedule?.comment },
          { title: "By", cell: ({ schedule }) => schedule?.createdBy },
          {
            title: "",
            cell: ({ id }) => (
              <ChangeButton refusal={refusal} onClick={() => remove(id)}>
                Remove
              </ChangeButton>
            ),
          },
        ]}
      />
    </>
  );
}
