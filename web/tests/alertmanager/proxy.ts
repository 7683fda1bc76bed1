/** The server between Ringwood and Alertmanager, which can delay or fail requests. Ringwood also scrapes it. */

import { once } from "node:events";
import { createServer, type IncomingMessage, request, type ServerResponse } from "node:http";
import { buffer } from "node:stream/consumers";
import { after, afterEach } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

export const ALERTMANAGER_URL = process.env.ALERTMANAGER_URL!;

interface Behaviour {
  /** The page that Ringwood scrapes. */
  metrics: string;
  delayMs: number;
  /** Requests whose path starts with this text get status 500. */
  failingPath?: string;
}

export const proxy: Behaviour = { metrics: "", delayMs: 0 };

async function serve(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
  const { method, headers, url = "" } = incoming;
  if (url === "/metrics") return void response.writeHead(200, { "Content-Type": "text/plain; version=0.0.4" }).end(proxy.metrics);
  if (proxy.failingPath && url.startsWith(proxy.failingPath)) return void response.writeHead(500).end("out of order");
  // Ringwood may cancel its request during the delay. A request that was only piped on would then never end.
  const body = await buffer(incoming);
  await sleep(proxy.delayMs);
  const forwarded = request(new URL(url, ALERTMANAGER_URL), { method, headers }, async (answer) => response.writeHead(answer.statusCode!, answer.headers).end(await buffer(answer)));
  forwarded.end(body);
}

const server = createServer(serve).listen(Number(process.env.PROXY_PORT), "127.0.0.1");
await once(server, "listening");
afterEach(() => void Object.assign(proxy, { delayMs: 0, failingPath: undefined }));
after(() => server.close().closeAllConnections());
