/** The settings that keep less of some metrics, and what they save. */

import { anyOf, quote } from "../text/series.ts";
import { shellWord } from "../text/shell.ts";

/** The command that keeps these metrics for some days. */
export function retentionCommand(tenant: string, names: readonly string[], days: number): string {
  return `ringwood ctl retention add --tenant=${shellWord(tenant)} ${shellWord(`{__name__=~${quote(anyOf(names))}}: ${days}d`)}`;
}

/** The command that drops these metrics at all sites. */
export function dropCommand(tenant: string, names: readonly string[]): string {
  return `ringwood ctl drop add --tenant=${shellWord(tenant)} ${shellWord(`{__name__=~${quote(anyOf(names))}}`)} --reason=unused`;
}

/** The part of `bytes` that is older than `keptDays`, if each of the stored days has the same share. */
export function freedBytes(bytes: number, storedDays: number, keptDays: number): number {
  return storedDays > keptDays ? Math.round((bytes * (storedDays - keptDays)) / storedDays) : 0;
}
