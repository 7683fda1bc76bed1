/** A field for a duration, in seconds. Other text is marked as invalid, and changes nothing. */

import { useId, useLayoutEffect, useRef, useState } from "preact/hooks";

import { formatDuration, parseDuration } from "../text/duration.ts";

export function DurationInput(props: { label: string; title?: string; value: number; suggestions?: string[]; change: (seconds: number) => void }) {
  const list = useId();
  const input = useRef<HTMLInputElement>(null);
  // What was typed, until it applies. Without it, each refresh of the page would put the old duration back.
  const [draft, setDraft] = useState<string | null>(null);
  const endDraft = (): void => {
    setDraft(null);
    input.current?.setCustomValidity("");
  };
  useLayoutEffect(endDraft, [props.value]);
  const change = (field: HTMLInputElement): void => {
    const seconds = parseDuration(field.value || "0s");
    if (seconds === null) {
      field.setCustomValidity("Enter a duration, such as 5m.");
      field.reportValidity();
    } else {
      props.change(seconds);
      endDraft();
    }
  };
  return (
    <label>
      {props.label}{" "}
      <input
        ref={input}
        class="duration"
        title={props.title}
        list={props.suggestions && list}
        autocapitalize="off"
        value={draft ?? formatDuration(props.value)}
        onInput={(event) => setDraft(event.currentTarget.value)}
        onChange={(event) => change(event.currentTarget)}
      />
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
