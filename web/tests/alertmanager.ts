/**
 * The pages Alerts and Silences in a real browser, with a real Alertmanager that can be slow or fail.
 *
 * `tests/e2e/cluster/browser.rs` starts Ringwood and Alertmanager with the configuration in `alertmanager/`, and sets RINGWOOD_URL,
 * ALERTMANAGER_URL and PROXY_PORT. RINGWOOD_SEED chooses other generated alerts and silences.
 */

import "./alertmanager/cases.ts";
import "./alertmanager/generated.ts";
