/** The build and the state of this process. */

import { Failure, Wrapped } from "../parts/basics.tsx";
import { useAnswer } from "../state/answer.ts";
import { useSettings } from "../state/settings.ts";
import { formatTime, readTime } from "../text/time.ts";

/** The rows, in their order. */
const NAMES: Record<string, string> = {
  ringwoodVersion: "Ringwood",
  version: "Compatible with Prometheus",
  startTime: "Started",
  CWD: "Working directory",
  hostname: "Host",
  serverTime: "Time of the server",
  reloadConfigSuccess: "Last configuration could be loaded",
  lastConfigTime: "Configuration of",
  corruptionCount: "Times that damaged data were found",
  goroutineCount: "Tasks",
  GOMAXPROCS: "Threads",
  storageRetention: "Retention",
  revision: "Commit",
  branch: "Branch",
  buildUser: "Built by",
  buildDate: "Built on",
  goVersion: "Compiler",
};

export default function RuntimePage() {
  useSettings();
  const runtime = useAnswer<Record<string, unknown>>("status/runtimeinfo", {}, 15);
  const build = useAnswer<Record<string, unknown>>("status/buildinfo");
  const values = { ...runtime.answer?.data, ...build.answer?.data };
  const rows = Object.keys(NAMES).filter((name) => (values[name] ?? "") !== "");
  const show = (name: string, value: unknown) => {
    if (typeof value === "boolean") return value ? "yes" : "no";
    const time = /Time$/.test(name) ? readTime(String(value)) : null;
    return time === null ? String(value) : formatTime(Math.round(time));
  };
  return (
    <>
      <h1>Runtime</h1>
      <Failure error={runtime.error ?? build.error} again={runtime.again} />
      <table class="facts">
        <tbody>
          {rows.map((name) => (
            <tr key={name}>
              <th scope="row">{NAMES[name]}</th>
              <td>
                <Wrapped text={show(name, values[name])} />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </>
  );
}
