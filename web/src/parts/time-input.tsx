/** A field for a point in time. */

import { useEffect, useState } from "preact/hooks";

import { useSettings } from "../state/settings.ts";
import { formatTime, parseTime } from "../text/time.ts";

const HINT = "A time like 2026-12-22 13:05, seconds since 1970, or -2h. Empty: now.";

export function TimeInput({ label, value, change }: { label: string; value: number | null; change: (value: number | null) => void }) {
  const { zone } = useSettings();
  const shown = value === null ? "" : formatTime(Math.round(value), false);
  const [text, write] = useState(shown);
  useEffect(() => write(shown), [shown, zone]);
  const time = parseTime(text);
  const apply = () => {
    if (time !== undefined && time !== value) change(time);
  };
  return (
    <label class={value === null ? "moment" : "moment fixed"}>
      {label}{" "}
      <input
        size={19}
        placeholder="now"
        title={HINT}
        aria-invalid={time === undefined}
        value={text}
        onInput={(event) => write(event.currentTarget.value)}
        onChange={apply}
        onKeyDown={(event) => event.key === "Enter" && apply()}
      />
    </label>
  );
}
