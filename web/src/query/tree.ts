/** What the server's parser says about an expression. */

import { ask } from "../api/client.ts";
import { type Outcome, useOutcome } from "../state/answer.ts";
import type { Node } from "../text/expression.ts";

export async function askTree(expression: string, signal: AbortSignal): Promise<Node> {
  const { data } = await ask<Node>("parse_query", { query: expression, texts: true }, signal);
  // During an upgrade, a load balancer may choose a querier that ignores the parameter.
  if (data.text === undefined) throw new Error("A querier of an older version has answered, and it can't name the parts of an expression.");
  return data;
}

export function useTree(expression: string): Outcome<Node> {
  return useOutcome(expression, (signal) => askTree(expression, signal));
}
