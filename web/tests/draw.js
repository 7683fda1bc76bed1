/** Measures how long a graph of 1,000 series with 1,000 steps takes, from the request to the picture: `node tests/draw.js`. */

import { existsSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { chromium } from "playwright-core";

const SERIES = 1000;
const STEPS = 1000;
const ROUNDS = 5;

const dist = fileURLToPath(new URL("../dist/", import.meta.url));
if (!existsSync(dist)) throw new Error("run `npm run build` first");
const start = 1_797_940_000;
const result = Array.from({ length: SERIES }, (_, series) => ({
  metric: { __name__: "x", series: String(series) },
  column: Array.from({ length: STEPS }, (_, step) => Math.sin(step / 50 + series) * series),
}));
const answers = {
  query_range: JSON.stringify({ status: "success", data: { resultType: "matrix", result } }),
  parse_query: JSON.stringify({ status: "success", data: { type: "numberLiteral", val: "1", text: "1" } }),
};
const types = { js: "text/javascript", css: "text/css", html: "text/html" };
const server = createServer((request, response) => {
  const path = new URL(request.url, "http://x").pathname.slice(1);
  const file = join(dist, path.startsWith("assets/") ? path : "index.html");
  if (path.startsWith("api/v1/")) {
    response.setHeader("Content-Type", "application/json");
    return response.end(answers[path.slice(7)] ?? '{"status":"success","data":[]}');
  }
  response.setHeader("Content-Type", types[file.split(".").pop()] ?? "text/plain");
  return response.end(readFileSync(file));
}).listen(0, "127.0.0.1");
await new Promise((resolve) => server.once("listening", resolve));

const browser = await chromium.launch({ executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium", args: ["--disable-background-networking"] });
const page = await browser.newPage({ viewport: { width: 1360, height: 900 } });
const took = [];
for (let round = 0; round < ROUNDS; round++) {
  await page.goto(`http://127.0.0.1:${server.address().port}/query?g0.expr=x&g0.tab=graph&g0.range_input=999s&g0.end_input=${new Date((start + 999) * 1000).toISOString()}&g0.res_type=fixed&g0.res_step=1s`);
  await page.locator(".u-over").waitFor();
  took.push(
    await page.evaluate(
      () =>
        new Promise((resolve) =>
          requestAnimationFrame(() =>
            setTimeout(() => {
              const request = performance.getEntriesByType("resource").find((entry) => entry.name.includes("query_range"));
              resolve(performance.now() - request.startTime);
            }),
          ),
        ),
    ),
  );
}
took.sort((a, b) => a - b);
console.log(`${SERIES} series, ${STEPS} steps: ${took.map((ms) => `${Math.round(ms)} ms`).join(", ")}`);
await browser.close();
server.close();
