/** A real `ringwood` process. */

import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { encode, type Labels, type Series } from "./remote-write.ts";

const TIMEOUT_MS = 180_000;

/** Repeats `check` until it passes, and throws its last error after the timeout. */
export async function eventually<Value>(check: () => Promise<Value>): Promise<Value> {
  const deadline = Date.now() + TIMEOUT_MS;
  for (;;) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
    await sleep(1000);
  }
}

export async function listen(server: Server): Promise<string> {
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

let lastHost = 1;

/** A free port. Its host is not 127.0.0.1, where any outgoing connection may take the port before it is used. */
export async function freeAddress(): Promise<string> {
  lastHost += 1;
  const host = `127.0.0.${lastHost}`;
  const server = createServer().listen(0, host);
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  await once(server.close(), "close");
  return `${host}:${port}`;
}

export async function stop(child: ChildProcess): Promise<void> {
  if (child.kill("SIGKILL")) await once(child, "exit");
}

/** `files` makes the files of the working folder from the HTTP address. They are written as JSON, which is valid YAML. */
export async function startRingwood(flags: string[], files: (address: string) => Record<string, unknown>, listenAddress?: string) {
  const binary = process.env.RINGWOOD_BINARY;
  assert.ok(binary, "set RINGWOOD_BINARY to the path of ringwood");
  const address = listenAddress ?? (await freeAddress());
  const grpc = await freeAddress();
  const folder = mkdtempSync(join(tmpdir(), "ringwood-dashboards-"));
  for (const [name, content] of Object.entries(files(address))) writeFileSync(join(folder, name), JSON.stringify(content));
  const common = [
    `--web.listen-address=${address}`,
    `--grpc.listen-address=${grpc}`,
    `--cluster.advertise-address=${grpc}`,
    "--config.file=prometheus.yml",
    "--storage.path=data",
    // A local folder would be read without the caches.
    "--bucket.url=memory://",
    "--shards=1",
    "--web.enable-remote-write-receiver",
    "--log.level=error",
  ];
  const child = spawn(resolve(binary), [...common, ...flags], { cwd: folder, env: {}, stdio: ["ignore", "ignore", "inherit"] });
  const close = async () => {
    await stop(child);
    rmSync(folder, { recursive: true });
  };
  try {
    await once(child, "spawn");
    await eventually(async () => {
      if (child.exitCode !== null) return;
      const response = await fetch(`http://${address}/-/ready`);
      assert.ok(response.ok, await response.text());
    });
    assert.equal(child.exitCode, null, "ringwood has ended");
  } catch (error) {
    await close();
    throw error;
  }
  return { tenant: (name: string) => new Tenant(address, name), close };
}

export type Ringwood = Awaited<ReturnType<typeof startRingwood>>;
type Parameters = Record<string, string | number>;
type Point = [number, string];
type Result = { metric: Labels } & ({ value: Point } | { values: Point[] });

/** The HTTP API, for one tenant. */
export class Tenant {
  private readonly address: string;
  private readonly name: string;

  constructor(address: string, name: string) {
    this.address = address;
    this.name = name;
  }

  async write(series: Series[]): Promise<void> {
    const headers = { "X-Scope-OrgID": this.name, "Content-Type": "application/x-protobuf", "Content-Encoding": "snappy" };
    const response = await fetch(`http://${this.address}/api/v1/write`, { method: "POST", headers, body: encode(series) });
    assert.ok(response.ok, await response.text());
  }

  async query(path: "query" | "query_range", parameters: Parameters): Promise<Series[]> {
    const { result } = await this.request<{ result: Result[] }>("POST", path, parameters);
    return result.map((series) => {
      const points = "value" in series ? [series.value] : series.values;
      return { labels: series.metric, samples: points.map(([time, value]) => [time, Number(value)]) };
    });
  }

  labelValues(label: string, parameters: Parameters): Promise<string[]> {
    return this.request("GET", `label/${label}/values`, parameters);
  }

  private async request<Data>(method: "GET" | "POST", path: string, parameters: Parameters): Promise<Data> {
    const form = new URLSearchParams();
    for (const [name, value] of Object.entries(parameters)) form.set(name, String(value));
    const url = `http://${this.address}/api/v1/${path}`;
    const headers = { "X-Scope-OrgID": this.name };
    const response = await (method === "GET" ? fetch(`${url}?${form}`, { headers }) : fetch(url, { method, headers, body: form }));
    const body = (await response.json()) as { data: Data; error?: string; warnings?: string[] };
    assert.ok(response.ok && !body.warnings, `${body.error ?? body.warnings}: ${JSON.stringify(parameters)}`);
    return body.data;
  }
}
