/** Runs the unit tests, which are bundled first, since Node reads no JSX. */

import { spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { build } from "esbuild";

const folder = fileURLToPath(new URL("unit/", import.meta.url));
const out = mkdtempSync(join(tmpdir(), "ringwood-web-"));
try {
  await build({
    entryPoints: readdirSync(folder).map((name) => join(folder, name)),
    outdir: out,
    bundle: true,
    platform: "node",
    format: "esm",
    outExtension: { ".js": ".mjs" },
    jsx: "automatic",
    jsxImportSource: "preact",
    banner: { js: 'globalThis.document ??= { baseURI: "http://localhost/" }; globalThis.addEventListener ??= () => {};' },
    logLevel: "warning",
  });
  const { status } = spawnSync(process.execPath, ["--test", ...readdirSync(out).map((name) => join(out, name))], { stdio: "inherit" });
  process.exitCode = status ?? 1;
} finally {
  rmSync(out, { recursive: true });
}
