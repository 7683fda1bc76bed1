import { variable } from "../dashboard.ts";
import { selector } from "../promql.ts";

export const job = variable("job", "Job", "label_values(ringwood_config_last_reload_successful, job)").multi(true).includeAll(true);
export const ofJob = selector('job=~"$job"');

/** A metric of Ringwood, by its name without the prefix. */
export const own = (name: string, matchers?: string) => ofJob(`ringwood_${name}`, matchers);
