/** Whether queries or rules have read a metric, by its name or by a regular expression. */

/** A selector that matches names by a regular expression. */
export interface Pattern {
  selector: string;
  regex: string;
  queries: number;
  lastQuery: number;
}

/** The answer of `status/metric_usage`. Times are in seconds. */
export interface Usage {
  since: number;
  metrics: { name: string; queries: number; lastQuery: number }[];
  /** Absent in the responses of earlier releases. */
  patterns?: Pattern[];
}

export interface Use {
  lastQuery: number;
  /** The selector of that query, if it matched the name by a regular expression. */
  selector?: string;
}

export interface Uses {
  /** The last use of a metric. */
  of: (name: string) => Use | undefined;
  /** The selectors that a browser can't evaluate. They may match any metric. */
  unchecked: string[];
}

export function readUses(usage: Usage): Uses {
  const named = new Map(usage.metrics.map(({ name, lastQuery }) => [name, lastQuery]));
  const patterns = (usage.patterns ?? []).map((pattern) => ({ ...pattern, test: translate(pattern.regex) })).sort((a, b) => b.lastQuery - a.lastQuery);
  const find = (name: string): Use | undefined => {
    const lastQuery = named.get(name);
    const later = patterns.find((pattern) => pattern.lastQuery > (lastQuery ?? -Infinity) && pattern.test?.test(name));
    if (later) return { lastQuery: later.lastQuery, selector: later.selector };
    return lastQuery === undefined ? undefined : { lastQuery };
  };
  const found = new Map<string, Use | undefined>();
  return {
    of: (name) => (found.has(name) ? found : found.set(name, find(name))).get(name),
    unchecked: [...new Set(patterns.filter(({ test }) => !test).map(({ selector }) => selector))],
  };
}

/** Browsers backtrack, so each further repetition in an alternative multiplies the time by the length of the name. */
const MAX_REPETITIONS = 4;

/** An expression of RE2 for whole names. `null` if JavaScript lacks its syntax, or could take very long for it. */
function translate(regex: string): RegExp | null {
  const ignoresCase = regex.startsWith("(?i)");
  const source = regex
    .slice(ignoresCase ? 4 : 0)
    // RE2 allows a backslash before any punctuation.
    .replace(/\\([ -/:-@[-`{-~])/g, (_, sign: string) => `\\x${sign.charCodeAt(0).toString(16)}`)
    .replaceAll("(?P<", "(?<");
  const structure = source.replace(/\\p{\w+}|\[[^\]]*\]/gi, "x");
  if (/\)[*+{]/.test(structure) || structure.split("|").some((part) => part.split(/[*+{]/).length > MAX_REPETITIONS + 1)) return null;
  try {
    // With the flag u, syntax that only RE2 has is an error. Without it, it would be taken literally.
    return new RegExp(`^(?:${source})$`, ignoresCase ? "isu" : "su");
  } catch {
    return null;
  }
}
