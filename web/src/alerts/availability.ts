/** Whether there is an Alertmanager that can take silences. */

import { ApiError } from "../api/client.ts";
import type { Loaded } from "../state/answer.ts";

/** What the answer to a request below `alertmanagers/` shows. `absence` has a sentence if there is no Alertmanager. */
export function availability({ answer, error }: Loaded<unknown>): { canSilence: boolean; absence: string[] } {
  if (error instanceof ApiError && error.kind === "not_found") return { canSilence: false, absence: [`Silences are not available: ${error.message}.`] };
  return { canSilence: answer !== undefined || error !== undefined, absence: [] };
}
