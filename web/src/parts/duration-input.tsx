/** A field for a duration, in seconds. Other text is marked as invalid, and changes nothing. */

import { formatDuration, parseDuration } from "../text/duration.ts";

export function DurationInput(props: { label: string; value: number; change: (seconds: number) => void }) {
  const change = (field: HTMLInputElement) => {
    const seconds = parseDuration(field.value || "0s");
    field.setCustomValidity(seconds === null ? "Enter a duration, such as 5m." : "");
    if (seconds === null) field.reportValidity();
    else props.change(seconds);
  };
  return (
    <label>
      {props.label} <input size={5} value={formatDuration(props.value)} onChange={(event) => change(event.currentTarget)} />
    </label>
  );
}
