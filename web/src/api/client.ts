/** Requests to the server's HTTP API. */

import { currentSettings } from "../state/settings.ts";

/** An error response, or a request that got no response. */
export class ApiError extends Error {
  constructor(
    message: string,
    /** Prometheus' error type, such as `bad_data`; `network` without a response. */
    readonly kind: string,
    readonly status: number,
  ) {
    super(message);
  }
}

/** Whether the user has agreed to stale reads. That lasts until the page is loaded again. */
let readsStale = false;

/** Lets any running replica answer from now on, and tells the page so. */
export function allowStaleReads(): void {
  readsStale = true;
  dispatchEvent(new Event("stale-reads"));
}

/** Whether a query may succeed as a stale read: failures of storage have this type. */
export function offersStaleRead(error: Error): boolean {
  return !readsStale && error instanceof ApiError && error.kind === "internal";
}

export interface Answer<T> {
  data: T;
  warnings: string[];
  infos: string[];
}

export type Parameters = Record<string, string | number | boolean | string[] | undefined>;

interface Envelope<T> {
  status: string;
  data: T;
  errorType?: string;
  error?: string;
  warnings?: string[];
  infos?: string[];
}

/** All pages are directly below the root, so that it is known behind every prefix. */
export const root = new URL(".", document.baseURI);

/** Longer URLs are rejected by some proxies. */
const MAX_QUERY = 4000;

export function toQuery(parameters: Parameters): URLSearchParams {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(parameters)) {
    for (const each of Array.isArray(value) ? value : [value]) {
      if (each !== undefined) query.append(name, String(each));
    }
  }
  return query;
}

/** The URL of an endpoint below `/api/v1/`. */
export function address(path: string, parameters: Parameters = {}): string {
  const query = toQuery(parameters).toString();
  return new URL(`api/v1/${path}${query && "?"}${query}`, root).href;
}

/** Asks an endpoint. Long parameters of queries are sent in the body. */
export async function ask<T>(path: string, parameters: Parameters = {}, signal?: AbortSignal): Promise<Answer<T>> {
  const query = toQuery(parameters);
  const isLong = path.startsWith("query") && query.toString().length > MAX_QUERY;
  const response = isLong
    ? await send(address(path), { method: "POST", body: query, signal })
    : await send(address(path, parameters), { signal });
  return read<T>(response);
}

/** Sends JSON to an endpoint. */
export async function tell<T>(path: string, method: "POST" | "DELETE", body?: unknown): Promise<T> {
  const headers: Record<string, string> = body === undefined ? {} : { "Content-Type": "application/json" };
  const response = await send(address(path), { method, headers, body: body === undefined ? undefined : JSON.stringify(body) });
  return (await read<T>(response)).data;
}

/** Sends a form to an endpoint. */
export async function submit<T>(path: string, parameters: Parameters): Promise<T> {
  return (await read<T>(await send(address(path), { method: "POST", body: toQuery(parameters) }))).data;
}

async function send(url: string, init: RequestInit): Promise<Response> {
  const headers = new Headers(init.headers);
  const { tenant } = currentSettings();
  if (tenant) headers.set("X-Scope-OrgID", tenant);
  if (readsStale) headers.set("X-Read-Consistency", "stale_ok");
  try {
    return await fetch(url, { ...init, headers });
  } catch (error) {
    if (init.signal?.aborted) throw error;
    throw new ApiError("The server does not answer. Is it running, and is the network connected?", "network", 0);
  }
}

async function read<T>(response: Response): Promise<Answer<T>> {
  const text = await response.text();
  if (response.status === 204) return { data: undefined as T, warnings: [], infos: [] };
  let envelope: Envelope<T>;
  try {
    envelope = JSON.parse(text);
  } catch {
    throw new ApiError(text.trim().slice(0, 1000) || `HTTP status ${response.status}`, "http", response.status);
  }
  if (envelope.status !== "success") {
    throw new ApiError(envelope.error ?? `HTTP status ${response.status}`, envelope.errorType ?? "http", response.status);
  }
  return { data: envelope.data, warnings: envelope.warnings ?? [], infos: envelope.infos ?? [] };
}
