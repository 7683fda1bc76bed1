import assert from "node:assert/strict";
import { test } from "node:test";

import { toCsv } from "../../src/query/download.ts";

test("labels are no formulas in a spreadsheet, and values stay numbers", () => {
  const row = (text: string) => toCsv({ resultType: "vector", result: [{ metric: { a: text }, value: [1, "-2"] }] }).split("\r\n")[1];
  for (const text of ["=1+1", "+A1", "-A1", "@SUM(A1)", " =1", "-1+1"]) assert.equal(row(text), `'${text},1,-2`);
  for (const text of ["a=b", "0.5"]) assert.equal(row(text), `${text},1,-2`);
  assert.equal(row("a;=1"), '"a;=1",1,-2');
  assert.equal(toCsv({ resultType: "vector", result: [{ metric: { "=a": "b" }, value: [1, "1"] }] }).split(",")[0], "'=a");
  assert.equal(toCsv({ resultType: "string", result: [1, "=1"] }), "time,value\r\n1,'=1\r\n");
});
