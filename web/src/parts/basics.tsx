/** Small parts that all pages share. */

import { type ComponentChildren, Fragment } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";

import { allowStaleReads, offersStaleRead } from "../api/client.ts";
import type { Labels } from "../api/types.ts";
import { useLinkAddress } from "../state/location.ts";
import { useSettings } from "../state/settings.ts";
import { selectorParts } from "../text/series.ts";
import { formatTime, readTime } from "../text/time.ts";
import { roughDuration } from "../text/duration.ts";
import { pieces } from "../text/wrapping.ts";

/** A link to another page of the application. */
export function PageLink(props: {
  page: string;
  parameters?: Record<string, string>;
  class?: string;
  title?: string;
  current?: boolean;
  children: ComponentChildren;
}) {
  const address = useLinkAddress(props.page, props.parameters);
  return (
    <a
      href={address}
      data-page={props.page}
      class={props.class}
      title={props.title}
      aria-current={props.current ? "page" : undefined}
    >
      {props.children}
    </a>
  );
}

/** The parameters of the query page for an expression. */
export function queryParameters(expression: string, tab: "graph" | "table" = "graph"): Record<string, string> {
  return { "g0.expr": expression, "g0.tab": tab };
}

/** Text whose long names and addresses continue on the next line at their punctuation. */
export function Wrapped({ text }: { text: string }) {
  return (
    <>
      {pieces(text).map((piece, index) => (
        <Fragment key={index}>
          {index > 0 && <wbr />}
          {piece}
        </Fragment>
      ))}
    </>
  );
}

/** An expression, or the name of a metric. */
export function Code({ text }: { text: string }) {
  return (
    <code>
      <Wrapped text={text} />
    </code>
  );
}

/** The name of a series, with its labels. */
export function SeriesName({ labels }: { labels: Labels }) {
  const { name, matchers } = selectorParts(labels);
  return (
    <span class="series">
      <b>
        <Wrapped text={name} />
      </b>
      <wbr />
      {(matchers.length > 0 || !name) && <Wrapped text={`{${matchers.join(", ")}}`} />}
    </span>
  );
}

/** Labels as small boxes. */
export function LabelList({ labels, without = [] }: { labels: Labels; without?: string[] }) {
  const shown = Object.entries(labels).filter(([name]) => !without.includes(name));
  return (
    <span class="labels">
      {shown.map(([name, value]) => (
        <span key={name} class="label">
          <Wrapped text={name} />=<wbr />
          <b>
            <Wrapped text={value} />
          </b>
        </span>
      ))}
    </span>
  );
}

/** A state as a word with a colour. */
export function State({ kind, children }: { kind: "good" | "bad" | "warning" | "quiet"; children: ComponentChildren }) {
  return <span class={`state ${kind}`}>{children}</span>;
}

/** A time of the API, and how long ago it was. */
export function Ago({ time }: { time: string }) {
  useSettings();
  const seconds = readTime(time);
  if (seconds === null) return <span class="quiet">never</span>;
  return (
    <time dateTime={time} title={formatTime(seconds)}>
      {roughDuration(Math.max(0, Math.round(Date.now() / 1000 - seconds)))} ago
    </time>
  );
}

/** Text in which addresses are links. */
export function LinkedText({ text }: { text: string }) {
  const parts = text.split(/(https?:\/\/[^\s<>"']+)/);
  return (
    <>
      {parts.map((part, index) =>
        index % 2 ? (
          <a key={index} href={part} target="_blank" rel="noreferrer">
            <Wrapped text={part} />
          </a>
        ) : (
          <Wrapped key={index} text={part} />
        ),
      )}
    </>
  );
}

export function Failure({ error, again, isQuery }: { error?: Error; again?: () => void; isQuery?: boolean }) {
  if (!error) return null;
  const readStale = () => {
    allowStaleReads();
    again?.();
  };
  return (
    <div class="remark bad" role="alert">
      <Wrapped text={error.message} />
      {again && (
        <button type="button" class="plain" onClick={again}>
          Try again
        </button>
      )}
      {isQuery && offersStaleRead(error) && (
        <button type="button" class="plain" onClick={readStale}>
          Read from any running replica
        </button>
      )}
    </div>
  );
}

/** Says that something is loaded, and lets people end it. */
export function Loading({ cancel }: { cancel: () => void }) {
  return (
    <p class="quiet">
      Loading…{" "}
      <button type="button" class="plain" onClick={cancel}>
        Cancel
      </button>
    </p>
  );
}

export function Remarks({ warnings = [], infos = [] }: { warnings?: string[]; infos?: string[] }) {
  return (
    <>
      {warnings.map((text) => (
        <p key={text} class="remark warning">
          <Wrapped text={text} />
        </p>
      ))}
      {infos.map((text) => (
        <p key={text} class="remark">
          <Wrapped text={text} />
        </p>
      ))}
    </>
  );
}

/** Copies text, and says so. */
export function CopyButton({ text, children }: { text: () => string; children: ComponentChildren }) {
  const [isDone, show] = useState(false);
  const copy = async () => {
    await copyText(text());
    show(true);
    setTimeout(() => show(false), 1500);
  };
  return (
    <button type="button" onClick={copy}>
      {isDone ? "Copied" : children}
    </button>
  );
}

async function copyText(text: string): Promise<void> {
  try {
    await navigator.clipboard.writeText(text);
  } catch {
    // Browsers offer the clipboard only over HTTPS and on localhost.
    const field = document.createElement("textarea");
    field.value = text;
    document.body.append(field);
    field.select();
    document.execCommand("copy");
    field.remove();
  }
}

/** A search field whose text applies when nothing was typed for a moment. */
export function Filter(props: { value: string; change: (value: string) => void; placeholder: string; label?: string }) {
  // What was typed, until it applies.
  const [draft, setDraft] = useState<string | null>(null);
  const timer = useRef<ReturnType<typeof setTimeout>>(undefined);
  useEffect(() => () => clearTimeout(timer.current), []);
  const apply = (value: string): void => {
    props.change(value);
    setDraft(null);
  };
  return (
    <input
      type="search"
      class="filter"
      autocapitalize="off"
      spellcheck={false}
      aria-label={props.label ?? "Filter"}
      placeholder={props.placeholder}
      value={draft ?? props.value}
      onInput={(event) => {
        const { value } = event.currentTarget;
        setDraft(value);
        clearTimeout(timer.current);
        timer.current = setTimeout(() => apply(value), 150);
      }}
    />
  );
}

/** Buttons of which one is pressed. */
export function Choice<T extends string>(props: {
  label: string;
  value: T;
  options: readonly (readonly [T, ComponentChildren])[];
  change: (value: T) => void;
}) {
  return (
    <span class="choice" role="group" aria-label={props.label}>
      {props.options.map(([value, text]) => (
        <button key={value} type="button" aria-pressed={value === props.value} onClick={() => props.change(value)}>
          {text}
        </button>
      ))}
    </span>
  );
}
