/** Writes the dashboards into the chart. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";

import { FOLDER, files } from "./files.ts";

for (const [name, text] of files) writeFileSync(join(FOLDER, name), text);
