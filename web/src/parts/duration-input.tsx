/** A field for a duration, in seconds. Other text is marked as invalid, and changes nothing. */

import { useId } from "preact/hooks";

import { formatDuration, parseDuration } from "../text/duration.ts";

export function DurationInput(props: { label: string; title?: string; value: number; suggestions?: string[]; change: (seconds: number) => void }) {
  const list = useId();
  const change = (field: HTMLInputElement) => {
    const seconds = parseDuration(field.value || "0s");
    field.setCustomValidity(seconds === null ? "Enter a duration, such as 5m." : "");
    if (seconds === null) field.reportValidity();
    else props.change(seconds);
  };
  return (
    <label>
      {props.label}{" "}
      <input class="duration" title={props.title} list={props.suggestions && list} autocapitalize="off" value={formatDuration(props.value)} onChange={(event) => change(event.currentTarget)} />
      {props.suggestions && (
        <datalist id={list}>
          {props.suggestions.map((each) => (
            <option key={each} value={each} />
          ))}
        </datalist>
      )}
    </label>
  );
}
