import assert from "node:assert/strict";
import { test } from "node:test";

import { formatDuration, parseDuration, roughDuration } from "../../src/text/duration.ts";
import { bytes, short } from "../../src/text/number.ts";
import { containing, selector } from "../../src/text/series.ts";
import { formatTime, parseTime, startOfUtcDay, utcDay } from "../../src/text/time.ts";
import { pieces } from "../../src/text/wrapping.ts";

test("days are those of UTC, and must exist", () => {
  assert.deepEqual([utcDay(86399), utcDay(86400), utcDay(-1)], ["1970-01-01", "1970-01-02", "1969-12-31"]);
  assert.deepEqual(["1970-01-02", "2026-02-30", "2026-1-1", "today"].map(startOfUtcDay), [86400, null, null, null]);
});

test("durations are those of Prometheus", () => {
  for (const [text, seconds] of [["1h30m", 5400], ["10d", 864000], ["2w", 1209600], ["500ms", 0.5], ["0s", 0]] as const) {
    assert.equal(parseDuration(text), seconds);
    assert.equal(formatDuration(seconds), text);
  }
  assert.equal(parseDuration("15"), 15);
  for (const text of ["", "m", "1x", "-1h", "1m 2s"]) assert.equal(parseDuration(text), null);
  assert.deepEqual([0.00005, 0.0123, 4.5678, 75, 90061].map(roughDuration), ["50 µs", "12.3 ms", "4.57 s", "1m 15s", "1d 1h"]);
});

test("numbers are short", () => {
  assert.deepEqual([0, 999, 1234567, 0.25, 0.00052, -1e-7, Infinity].map(short), ["0", "999", "1.235M", "0.25", "0.00052", "-0.0000001", "+Inf"]);
  assert.deepEqual([0, 1023, 1536, 3e9].map(bytes), ["0 B", "1020 B", "1.5 KiB", "2.79 GiB"]);
});

test("only long words have places for a line break, at their punctuation", () => {
  const marked = (text: string) => pieces(text).join("¦");
  assert.equal(marked("node_cpu_seconds_total is short"), "node_cpu_seconds_total is short");
  assert.equal(marked('rate(node_network_transmit_packets_total{device="eth0"}[5m]) > 0'), 'rate(¦node_network_transmit_packets_total{¦device="eth0"}[5m]) > 0');
  assert.equal(marked("http://exporter.example.org:9100/metrics"), "http://¦exporter.example.org:9100/¦metrics");
  assert.equal(marked("PrometheusErrorSendingAlertsToSomeAlertmanagers"), "PrometheusErrorSendingAlertsTo¦SomeAlertmanagers");
  assert.deepEqual(pieces("f".repeat(64)).map((piece) => piece.length), [30, 30, 4]);
});

test("selectors are quoted where necessary", () => {
  assert.equal(selector({ __name__: "up", job: 'a"b\\c\n' }), 'up{job="a\\"b\\\\c\\n"}');
  assert.equal(selector({ __name__: "my.metric", "a.b": "" }), '{"my.metric", "a.b"=""}');
  assert.equal(selector({}), "{}");
});

test("completion finds names with dots and with letters outside of ASCII", () => {
  const finds = (typed: string, name: string) => new RegExp(`^${containing(typed).replace("(?i)", "")}$`, "iu").test(name);
  for (const name of ["http.server.active", "größe_bytes", "job:up:sum", "disk (used) [%]"]) {
    for (let length = 0; length <= name.length; length++) assert.ok(finds(name.slice(0, length), name), name.slice(0, length));
  }
  assert.ok(finds("SERVER.a", "http.server.active"));
  assert.ok(!finds("http.cli", "http.server.active"));
});

test("times are read as people write them", () => {
  assert.equal(parseTime("1797941232"), 1797941232);
  assert.equal(parseTime("1797941232500"), 1797941232.5);
  assert.equal(parseTime("2026-12-22T13:05:00Z"), Date.UTC(2026, 11, 22, 13, 5) / 1000);
  assert.equal(parseTime(formatTime(1797941232, false)), 1797941232);
  assert.deepEqual([parseTime(""), parseTime("now"), parseTime("yesterday")], [null, null, undefined]);
});
