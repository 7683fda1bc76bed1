/**
 * What people do in the pages, in a real browser: `RINGWOOD_URL=http://localhost:9090/ node tests/browser.js`.
 *
 * `tests/e2e/cluster/browser.rs` starts the servers that the tests expect. With RINGWOOD_SCREENSHOTS=DIRECTORY, all pages are saved there.
 */

import "./browser/queries.js";
import "./browser/graphs.js";
import "./browser/reload.js";
import "./browser/alerts.js";
import "./browser/sites.js";
import "./browser/status.js";
import "./browser/storage.js";
import "./browser/everywhere.js";
