import assert from "node:assert/strict";
import { test } from "node:test";

import type { Node } from "../../src/text/expression.ts";
import { unitOf } from "../../src/text/unit.ts";

const node = (part: string | number | Node) =>
  (typeof part === "string" ? { type: "vectorSelector", name: part } : typeof part === "number" ? { type: "numberLiteral", val: String(part) } : part) as Node;
type Part = Parameters<typeof node>[0];
const call = (name: string, ...args: Part[]) => ({ type: "call", func: { name, returnType: args.length ? "vector" : "scalar" }, args: args.map(node) }) as Node;
const binary = (lhs: Part, op: string, rhs: Part, bool = false) => ({ type: "binaryExpr", op, lhs: node(lhs), rhs: node(rhs), bool }) as Node;
const aggregation = (op: string, expr: Part) => ({ type: "aggregation", op, expr: node(expr) }) as Node;

function check(part: Part, expected: string) {
  const unit = unitOf(node(part), { heap: "By", waited: "seconds" });
  assert.equal(unit ? `${unit.base}${unit.isPerSecond ? "/s" : ""}` : "", expected, JSON.stringify(part));
}

test("names and metadata give units", () => {
  check("node_memory_MemFree_bytes", "bytes");
  check("process_start_time_seconds", "time");
  check("node_disk_io_time_seconds_total", "seconds");
  check("request_seconds_bucket", "count");
  check("cache_hit_ratio", "ratio");
  check("instance:node_network_receive_bytes:rate5m", "bytes/s");
  check("instance:node_memory_utilisation:ratio", "ratio");
  check("job:memory_bytes:count", "");
  check("heap", "bytes");
  check("waited_total", "seconds");
  check("node_load1", "");
});

test("functions and operators keep, change or lose a unit", () => {
  check(aggregation("sum", call("rate", "sent_bytes_total")), "bytes/s");
  check(aggregation("count", "free_bytes"), "count");
  check(call("changes", "process_start_time_seconds"), "");
  check(call("histogram_quantile", 0.9, call("rate", "request_seconds_bucket")), "seconds");
  check(binary(call("rate", "request_seconds_sum"), "/", call("rate", "request_seconds_count")), "seconds");
  check(binary(1, "-", binary("free_bytes", "/", "size_bytes")), "ratio");
  check(binary("free_bytes", "/", call("rate", "written_bytes_total")), "");
  check(binary("free_bytes", "/", 1024), "");
  check(binary("free_bytes", "*", "node_uname_info"), "bytes");
  check(binary("free_bytes", "+", "request_seconds_sum"), "");
  check(binary(call("time"), "-", "boot_time_seconds"), "time");
  check(binary(5, ">", "free_bytes"), "bytes");
  check(binary("free_bytes", "<", 5, true), "");
});
