/** The changes that the server refuses to this browser. Only the server can tell, since it sees the address and the headers. */

import { useAnswer } from "./answer.ts";

/** The message of the server, which names the flag that a change needs. `undefined`: the change needs no flag. */
export function useRefusal(change: "silences" | "endingQueries"): string | undefined {
  return useAnswer<Record<string, string | undefined>>("status/refusals").answer?.data[change];
}
