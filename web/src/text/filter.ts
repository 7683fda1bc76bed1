/** The filters of pages: words, and label matchers as pages and PromQL write them. */

import type { Labels } from "../api/types.ts";

/** What a filter sees of an item. */
export interface Searched {
  texts: (string | undefined)[];
  labels?: Labels;
}

interface Matcher {
  name: string;
  operator: string;
  value: string;
  isQuoted: boolean;
  /** For `=~` and `!~`; `null` if the value is not a regular expression. */
  pattern?: RegExp | null;
}

const QUOTED = String.raw`"(?:[^"\\]|\\.)*"?|'[^']*'?`;
const BARE = String.raw`(?![=~])[^\s,}]+`;
const MATCHER = String.raw`(?<name>[\p{L}_][\p{L}\p{N}_.]*|"[^"]+")(?:\s*(?<operator>=~|!~|!=|=)\s*(?<quoted>${QUOTED})|(?<tight>=~|!~|!=|=| = )(?<bare>${BARE}))`;
const TERM = new RegExp(String.raw`${MATCHER}|(?<word>${QUOTED}|[^\s,{}]+)`, "gu");

function parse(filter: string): { words: string[]; matchers: Matcher[] } {
  const words: string[] = [];
  const matchers: Matcher[] = [];
  for (const { groups = {} } of filter.matchAll(TERM)) {
    if (groups.name === undefined) {
      words.push(unquote(groups.word ?? "").toLowerCase());
      continue;
    }
    const operator = (groups.operator ?? groups.tight ?? "").trim();
    const value = groups.bare ?? unquote(groups.quoted ?? "");
    const isQuoted = /^(["']).*\1$/s.test(groups.quoted ?? "");
    matchers.push({ name: unquote(groups.name), operator, value, isQuoted, pattern: operator.endsWith("~") ? compile(value) : undefined });
  }
  return { words, matchers };
}

function unquote(text: string): string {
  if (text.startsWith("'")) return text.replace(/^'|'$/g, "");
  return text.startsWith('"') ? text.slice(1).replace(/\\(["\\])|"$/g, "$1") : text;
}

function compile(value: string): RegExp | null {
  try {
    return value.startsWith("(?i)") ? new RegExp(`^(?:${value.slice(4)})$`, "si") : new RegExp(`^(?:${value})$`, "s");
  } catch {
    return null;
  }
}

/** What is wrong with a filter; empty if nothing is. */
export function filterFault(filter: string): string {
  const wrong = parse(filter).matchers.find((matcher) => matcher.pattern === null);
  return wrong ? `The pattern for ${wrong.name} is not a regular expression.` : "";
}

/**
 * The items that have all words, in any case, and pass all matchers.
 * If there is none, a value without quotes may be the beginning of a value, so that the list is not empty while one types.
 */
export function search<T>(filter: string, items: readonly T[], about: (item: T) => Searched): readonly T[] {
  const { words, matchers } = parse(filter);
  if (words.length + matchers.length === 0) return items;
  const find = (isExact: boolean) =>
    items.filter((item) => {
      const { texts, labels = {} } = about(item);
      const text = [...texts, ...Object.entries(labels).map(([name, value]) => `${name}=${value}`)].join("\n").toLowerCase();
      return words.every((word) => text.includes(word)) && matchers.every((matcher) => passes(matcher, labels, text, isExact));
    });
  const found = find(true);
  return found.length === 0 && matchers.some((matcher) => !matcher.isQuoted) ? find(false) : found;
}

function passes({ name, operator, value, isQuoted, pattern }: Matcher, labels: Labels, text: string, isExact: boolean): boolean {
  const has = Object.hasOwn(labels, name);
  const actual = has ? (labels[name] ?? "") : "";
  // An expression may contain the matcher.
  const written = `${name}${operator}`.toLowerCase();
  if (!has && text.includes(`${written}"${value.toLowerCase()}"`)) return true;
  if (pattern !== undefined) return pattern !== null && pattern.test(actual) === (operator === "=~");
  if (operator === "!=") return actual !== value;
  if (isExact || isQuoted) return actual === value;
  return has ? actual.toLowerCase().startsWith(value.toLowerCase()) : text.includes(`${written}${value.toLowerCase()}`);
}
