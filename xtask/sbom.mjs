/**
 * The software bill of materials of a `ringwood` binary that was built from this checkout, in CycloneDX 1.5.
 *
 *   node xtask/sbom.mjs write BINARY                  prints it
 *   node xtask/sbom.mjs check SBOM BINARY LICENSES    compares it with the binary, and with the `licenses.txt` that this serves
 *
 * Tools that read lock files also list what only tests and builds use. Here Cargo says which crates are linked.
 */

import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

/**
 * @typedef {{ alg: string, content: string }} Hash
 * @typedef {{ type: string, "bom-ref": string, name: string, version: string, purl: string, licenses: { expression: string }[],
 *   hashes: Hash[] }} Component
 * @typedef {{ component: Component, uses: Set<string> }} Entry
 * @typedef {{ version: string, license?: string, integrity?: string, dependencies?: Record<string, string>,
 *   peerDependencies?: Record<string, string> }} NpmPackage
 */

const root = fileURLToPath(new URL("..", import.meta.url));

/** @type {(bytes: Buffer) => Hash} */
const sha256 = (bytes) => ({ alg: "SHA-256", content: createHash("sha256").update(bytes).digest("hex") });

/** @type {(kind: string, name: string, version: string) => string} */
const purlOf = (kind, name, version) => `pkg:${kind}/${name.replace("@", "%40")}@${encodeURIComponent(version)}`;

/** @type {(kind: string, name: string, version: string, license: string | undefined, hashes: Hash[]) => Entry} */
function entry(kind, name, version, license, hashes) {
  if (!license) throw new Error(`${name} ${version} names no licence`);
  const purl = purlOf(kind, name, version);
  // Older crates write `MIT/Apache-2.0`.
  const licenses = [{ expression: license.replace(/\s*\/\s*/g, " OR ") }];
  return { component: { type: "library", "bom-ref": purl, name, version, purl, licenses, hashes }, uses: new Set() };
}

/**
 * The crates that are linked on this platform, beginning with that of the binary.
 * @returns {Entry[]}
 */
function crates() {
  const lock = readFileSync(join(root, "Cargo.lock"), "utf8");
  const locked = lock.matchAll(/^name = "(.+)"\nversion = "(.+)"\nsource = .+\nchecksum = "(.+)"$/gm);
  const checksums = new Map([...locked].map(([, name, version, sum]) => [`${name} ${version}`, sum]));
  const options = ["--locked", "--package=ringwood-cli", "--edges=normal,no-proc-macro", "--prefix=depth", "--color=never"];
  const tree = execFileSync("cargo", ["tree", ...options, "--format=|{p}|{l}|"], { cwd: root, encoding: "utf8" });
  /** @type {Map<string, Entry>} */
  const found = new Map();
  /** @type {Entry[]} */
  const parents = [];
  for (const line of tree.trimEnd().split("\n")) {
    const parts = /^(\d+)\|(\S+) v([^\s|]+).*\|(.*)\|/.exec(line);
    if (!parts) throw new Error(`cargo tree has printed an unknown line: ${line}`);
    const [, depth, name, version, license] = parts;
    const key = `${name} ${version}`;
    const sum = checksums.get(key);
    // The crates of the workspace have no checksum, and are not those of the same name in a registry.
    const crate =
      found.get(key) ?? entry(sum ? "cargo" : "generic", name, version, license, sum ? [{ alg: "SHA-256", content: sum }] : []);
    found.set(key, crate);
    parents.length = Number(depth);
    parents.at(-1)?.uses.add(crate.component.purl);
    parents.push(crate);
  }
  return [...found.values()];
}

/**
 * The npm packages that the binary has a licence text for: `web/build.js` adds one for each package in the bundle.
 * @param {Buffer} binary
 * @param {Entry} user the crate with the web pages, which gets its dependencies
 * @returns {Entry[]}
 */
function npmPackages(binary, user) {
  /** @type {Record<string, NpmPackage>} */
  const locked = JSON.parse(readFileSync(join(root, "web/package-lock.json"), "utf8")).packages;
  const bundled = Object.entries(locked)
    .map(([path, npm]) => ({ name: path.replace(/.*node_modules\//, ""), npm }))
    .filter(({ name, npm }) => name && binary.includes(`${name} ${npm.version} (${npm.license})\n`));
  /** @type {(npm: NpmPackage) => string[]} */
  const usedBy = ({ dependencies, peerDependencies }) =>
    bundled
      .filter(({ name }) => name in { ...dependencies, ...peerDependencies })
      .map(({ name, npm }) => purlOf("npm", name, npm.version));
  for (const purl of usedBy(locked[""])) user.uses.add(purl);
  return bundled.map(({ name, npm }) => {
    if (!npm.integrity?.startsWith("sha512-")) throw new Error(`${name} has no SHA-512 in package-lock.json`);
    const hash = { alg: "SHA-512", content: Buffer.from(npm.integrity.slice("sha512-".length), "base64").toString("hex") };
    return { ...entry("npm", name, npm.version, npm.license, [hash]), uses: new Set(usedBy(npm)) };
  });
}

/** @type {(binary: Buffer) => object} */
function write(binary) {
  const [main, ...libraries] = crates();
  const web = libraries.find(({ component }) => component.name === "ringwood-web");
  if (!web) throw new Error("the binary does not depend on the crate ringwood-web");
  libraries.push(...npmPackages(binary, web));
  libraries.sort((a, b) => (a.component.purl < b.component.purl ? -1 : 1));
  return {
    $schema: "http://cyclonedx.org/schema/bom-1.5.schema.json",
    bomFormat: "CycloneDX",
    specVersion: "1.5",
    version: 1,
    metadata: { component: { ...main.component, type: "application", name: "ringwood", hashes: [sha256(binary)] } },
    components: libraries.map(({ component }) => component),
    dependencies: [main, ...libraries].map(({ component, uses }) => ({ ref: component.purl, dependsOn: [...uses].sort() })),
  };
}

/**
 * What is wrong with an SBOM, judged without the lock files that it was made from.
 * @param {{ metadata: { component: Component }, components: Component[] }} sbom
 * @param {Buffer} binary
 * @param {string} licenses
 * @returns {string[]}
 */
function check(sbom, binary, licenses) {
  /** @type {(kind: string, separator: string) => string[]} */
  const listed = (kind, separator) =>
    sbom.components.filter(({ purl }) => purl.startsWith(`pkg:${kind}/`)).map(({ name, version }) => name + separator + version);
  /** @type {(text: string, pattern: RegExp) => string[]} */
  const all = (text, pattern) => [...new Set([...text.matchAll(pattern)].map(([, found]) => found))];
  /** @type {(some: string[], others: string[]) => string[]} */
  const without = (some, others) => some.filter((each) => !others.includes(each));

  // A crate that can panic or log leaves the paths of its files in the binary.
  const linked = all(binary.toString("latin1"), /registry\/src\/[\w.-]+\/([\w.+-]+)\//g);
  const bundled = all(licenses, /(?:^|\n----\n\n)(\S+ \d\S*) \(.+\)\n/g);
  return [
    ...(sbom.metadata.component.hashes[0].content === sha256(binary).content ? [] : ["it is that of another binary"]),
    ...(linked.length ? [] : ["the binary has no paths of crates to compare it with"]),
    ...without(linked, listed("cargo", "-")).map((name) => `it lacks the crate ${name}`),
    ...without(bundled, listed("npm", " ")).map((name) => `it lacks the npm package ${name}`),
    ...without(listed("npm", " "), bundled).map((name) => `it has the npm package ${name}, which is not in the web pages`),
  ];
}

const [command, ...paths] = process.argv.slice(2);
if (command === "write" && paths.length === 1) {
  console.log(JSON.stringify(write(readFileSync(paths[0])), null, 2));
} else if (command === "check" && paths.length === 3) {
  const faults = check(JSON.parse(readFileSync(paths[0], "utf8")), readFileSync(paths[1]), readFileSync(paths[2], "utf8"));
  for (const fault of faults) console.error(`${paths[0]}: ${fault}`);
  process.exitCode = faults.length ? 1 : 0;
} else {
  console.error("usage: node xtask/sbom.mjs write BINARY | check SBOM BINARY LICENSES");
  process.exitCode = 2;
}
