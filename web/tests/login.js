/**
 * Logs in at a real OIDC provider, Glewlwyd, on the loopback interface: `node tests/login.js RINGWOOD_BINARY`.
 *
 * It needs Chromium, `sqlite3` and Debian's package `glewlwyd`. GLEWLWYD_ROOT is the folder into which the package and its libraries
 * were unpacked, if they are not installed. The servers use the port PORT and the next one.
 */

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import { mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { machine, tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { chromium } from "playwright-core";

const root = process.env.GLEWLWYD_ROOT ?? "";
const port = Number(process.env.PORT ?? 21400);
// Browsers treat these as two sites.
const [provider, ringwood] = [`http://127.0.0.1:${port}`, `http://localhost:${port + 1}`];
const issuer = `${provider}/api/oidc`;
const CLIENT_SECRET = "the-client-secret";
const WRITER = "the-token-of-the-writer";
const folder = mkdtempSync(join(tmpdir(), "ringwood-login-"));
const children = [];

async function start(name, program, flags, url, env = {}) {
  const log = openSync(join(folder, `${name}.log`), "w");
  const child = spawn(program, flags, { cwd: folder, stdio: ["ignore", log, log], env: { ...process.env, ...env } });
  children.push(child);
  for (let attempt = 0; attempt < 300 && child.exitCode === null; attempt++) {
    if (await fetch(url).then((response) => response.ok, () => false)) return;
    await sleep(200);
  }
  throw new Error(`${name} did not start: ${readFileSync(join(folder, `${name}.log`))}`);
}

function startProvider() {
  execFileSync("sqlite3", [join(folder, "db")], { input: readFileSync(`${root}/usr/share/dbconfig-common/data/glewlwyd/install/sqlite3`) });
  const modules = { user_module: "user", user_middleware_module: "user", client_module: "client", user_auth_scheme_module: "scheme", plugin_module: "plugin" };
  const settings = [
    `port=${port}\nbind_address="127.0.0.1"\nexternal_url="${provider}"\nlogin_url="login.html"\napi_prefix="api"\ncookie_secure=0`,
    `log_mode="console"\nlog_level="INFO"\nadmin_scope="g_admin"\nprofile_scope="g_profile"\nhash_algorithm="SHA512"`,
    `static_files_path="${folder}/pages/"\nstatic_files_mime_types=({extension=".html"; mime_type="text/html"; compress=0;})`,
    `database={type="sqlite3"; path="db";};`,
    ...Object.entries(modules).map(([key, name]) => `${key}_path="${key.includes("middleware") ? folder : `${root}/usr/lib/glewlwyd/${name}`}"`),
  ];
  mkdirSync(join(folder, "pages"));
  writeFileSync(join(folder, "pages/login.html"), "<p>The form of the provider");
  writeFileSync(join(folder, "glewlwyd.conf"), `${settings.join("\n")}\n`);
  return start("glewlwyd", `${root}/usr/bin/glewlwyd`, ["--config-file=glewlwyd.conf"], `${provider}/config`, { LD_LIBRARY_PATH: `${root}/usr/lib/${machine()}-linux-gnu` });
}

function startRingwood() {
  const oidc = { issuer, client_id: "ringwood", client_secret_file: "secret", redirect_url: `${ringwood}/login/callback`, username_claim: "email", scopes: [] };
  const users = [
    { name: "writer", token_files: ["writer"], tenants: ["team"], rights: ["write"] },
    { name: "shop", oidc_users: ["ann@example.org"], tenants: ["team"], rights: ["read"], matchers: '{namespace="shop"}' },
  ];
  for (const [name, text] of Object.entries({ "access.yml": JSON.stringify({ oidc, users }), secret: CLIENT_SECRET, writer: WRITER, "empty.yml": "" })) {
    writeFileSync(join(folder, name), text);
  }
  const flags = ["--access.file=access.yml", "--config.file=empty.yml", `--web.listen-address=127.0.0.1:${port + 1}`, "--web.enable-influx-receiver"];
  return start("ringwood", resolve(process.argv[2]), flags, `${ringwood}/-/ready`);
}

/** The settings of the provider, with a new key. */
function plugin(type) {
  const { privateKey, publicKey } = type === "rsa" ? generateKeyPairSync("rsa", { modulusLength: 2048 }) : generateKeyPairSync("ec", { namedCurve: "P-256" });
  const parameters = {
    iss: issuer,
    "jwt-type": type,
    "jwt-key-size": "256",
    key: privateKey.export({ type: "pkcs8", format: "pem" }),
    cert: publicKey.export({ type: "spki", format: "pem" }),
    "jwks-show": true,
    "access-token-duration": 3600,
    "refresh-token-duration": 3600,
    "code-duration": 600,
    "auth-type-code-enabled": true,
    "auth-type-id-token-enabled": true,
    "pkce-allowed": true,
    "pkce-mandatory": true,
    "email-claim": "mandatory",
    "allowed-scope": ["openid"],
  };
  return { module: "oidc", name: "oidc", display_name: "OIDC", enabled: true, parameters };
}

async function call(context, method, path, data) {
  const response = await context.request.fetch(`${provider}/api/${path}`, { method, data });
  assert.ok(response.ok(), `${method} ${path}: ${response.status()} ${await response.text()}`);
}

/** Opens a query as a user, and returns the page once the provider has sent it back. */
async function logIn(browser, username) {
  const context = await browser.newContext();
  const page = await context.newPage();
  await page.goto(`${ringwood}/query?g0.expr=orders_value&g0.tab=table`);
  const next = new URL(page.url()).searchParams.get("callback_url");
  // The requests of the provider's form, whose own page needs further packages.
  await call(context, "POST", "auth/", { username, password: "password" });
  await call(context, "PUT", "auth/grant/ringwood", { scope: "openid" });
  await page.goto(`${next}&g_continue`);
  return page;
}

async function checkAnn(browser) {
  const page = await logIn(browser, "ann");
  await page.getByText('ann@example.org sees only {namespace="shop"}').waitFor();
  await page.getByText("visible").first().waitFor();
  assert.ok(page.url().includes("g0.expr=orders_value") && !(await page.content()).includes("concealed"));
  const token = (await page.context().cookies(ringwood)).find((cookie) => cookie.name === "ringwood_session").value;
  const answer = await (await fetch(`${ringwood}/api/v1/label/kind/values`, { headers: { Authorization: `Bearer ${token}` } })).json();
  assert.deepEqual(answer.data, ["visible"]);
  await page.getByRole("button", { name: "Log out" }).click();
  await page.getByText("You have logged out").waitFor();
  assert.equal((await page.request.get(`${ringwood}/api/v1/labels`)).status(), 401);
  return token;
}

const browser = await chromium.launch({ executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium", args: ["--disable-background-networking"] });
try {
  await Promise.all([startProvider(), startRingwood()]);
  const admin = await browser.newContext();
  await call(admin, "POST", "auth/", { username: "admin", password: "password" });
  await call(admin, "POST", "mod/plugin/", plugin("rsa"));
  const client = { client_id: "ringwood", confidential: true, password: CLIENT_SECRET, redirect_uri: [`${ringwood}/login/callback`] };
  await call(admin, "POST", "client/", { ...client, enabled: true, scope: [], authorization_type: ["code"], token_endpoint_auth_method: ["client_secret_basic"] });
  for (const username of ["ann", "bob"]) {
    await call(admin, "POST", "user/", { username, password: "password", email: `${username}@example.org`, scope: ["openid"], enabled: true });
  }
  const body = "orders,namespace=shop,kind=visible value=1\norders,namespace=bank,kind=concealed value=1";
  assert.equal((await fetch(`${ringwood}/write`, { method: "POST", headers: { Authorization: `Token ${WRITER}` }, body })).status, 204);

  const first = await checkAnn(browser);
  console.log("ok: login, query, bearer token and logout with RS256");
  await (await logIn(browser, "bob")).getByText("is in no entry of the access file").waitFor();
  console.log("ok: a user without an entry is refused");
  await call(admin, "PUT", "mod/plugin/oidc", plugin("ecdsa"));
  await call(admin, "PUT", "mod/plugin/oidc/reset");
  // Ringwood asks for new keys every five seconds at most.
  await sleep(5000);
  const second = await checkAnn(browser);
  console.log("ok: the same after the provider has changed to a key for ES256");
  const log = readFileSync(join(folder, "ringwood.log"), "utf8");
  assert.ok(![CLIENT_SECRET, WRITER, first, second].some((secret) => log.includes(secret)));
} catch (error) {
  for (const name of ["glewlwyd", "ringwood"]) console.error(readFileSync(join(folder, `${name}.log`), "utf8").slice(-2000));
  throw error;
} finally {
  await browser.close();
  await Promise.all(children.filter((child) => child.exitCode === null).map((child) => new Promise((done) => child.on("exit", done).kill("SIGKILL"))));
  rmSync(folder, { recursive: true });
}
