/** Fields for a point in time. */

import { useEffect, useState } from "preact/hooks";

import { useSettings } from "../state/settings.ts";
import { formatTime, parseTime, TIME_FORMATS } from "../text/time.ts";

interface FieldProperties {
  label: string;
  text: string;
  write: (text: string) => void;
  /** Whether the field stands for a fixed time, and not for the present. */
  isFixed: boolean;
  /** Called when the user presses Enter or leaves the field. */
  commit?: () => void;
}

/** A field whose text belongs to a form, so that the form can refuse text that is no time. */
export function TimeField({ label, text, write, isFixed, commit }: FieldProperties) {
  return (
    <label class={isFixed ? "moment fixed" : "moment"}>
      {label}{" "}
      <input
        size={19}
        placeholder="now"
        title={TIME_FORMATS}
        aria-invalid={parseTime(text) === undefined}
        value={text}
        onInput={(event) => write(event.currentTarget.value)}
        onChange={commit}
        onKeyDown={(event) => event.key === "Enter" && commit?.()}
      />
    </label>
  );
}

/** A field that changes a time at once. Other text changes nothing, and the field says so. */
export function TimeInput({ label, value, change }: { label: string; value: number | null; change: (value: number | null) => void }) {
  const { zone } = useSettings();
  const shown = value === null ? "" : formatTime(Math.round(value), false);
  const [text, write] = useState(shown);
  useEffect(() => write(shown), [shown, zone]);
  const time = parseTime(text);
  const commit = (): void => {
    if (time !== undefined && time !== value) change(time);
  };
  return (
    <>
      <TimeField label={label} text={text} write={write} isFixed={value !== null} commit={commit} />
      {time === undefined && (
        <span class="bad" title={TIME_FORMATS}>
          not a time
        </span>
      )}
    </>
  );
}
