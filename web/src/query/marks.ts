/** The editor's mark for a mistake. Only the server's parser knows which syntax the server accepts. */

import { type Diagnostic, linter } from "@codemirror/lint";

import { ApiError, ask } from "../api/client.ts";
import { indexOfByte } from "../text/expression.ts";

export const marks = linter(async ({ state: { doc } }): Promise<Diagnostic[]> => {
  const query = doc.toString();
  if (!query.trim()) return [];
  try {
    await ask("format_query", { query });
    return [];
  } catch (error) {
    const [, line, column, message] = (error instanceof ApiError && /(\d+):(\d+): parse error: (.*)/s.exec(error.message)) || [];
    if (!message) return [{ from: 0, to: 0, severity: "info", message: `The expression was not checked. ${(error as Error).message}` }];
    const { from: start, text } = doc.line(Number(line));
    const index = indexOfByte(text, Number(column) - 1);
    // The server names only the start of a mistake, so the mark covers the name or the character there.
    const [word = ""] = /^(?:[\p{L}\d_:.]+|.)/u.exec(text.slice(index)) ?? [];
    return [{ from: start + index, to: start + index + word.length, severity: "error", message }];
  }
});
