import { render } from "preact";

import { root } from "./api/client.ts";
import { App } from "./shell/app.tsx";
import { pageName, setParameters } from "./state/location.ts";
import { applyTheme } from "./state/settings.ts";

import "uplot/dist/uPlot.min.css";
import "./style/main.css";

// Links to sections of the former page.
if (["query", ""].includes(pageName()) && /^#(alerts|targets|rules)$/.test(location.hash)) {
  history.replaceState(null, "", new URL(location.hash.slice(1), root));
}
// Links of Prometheus 2 to a scrape pool.
if (pageName() === "targets" && /^#(pool|job)-./.test(location.hash)) {
  setParameters({ pool: new URLSearchParams(location.hash.replace(/^#\w+-/, "pool=")).get("pool") ?? "" });
}
applyTheme();
render(<App />, document.getElementById("app")!);
