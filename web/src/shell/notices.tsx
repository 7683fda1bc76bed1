/** What everybody has to know: the server is away or starting, or something is wrong with it. */

import { useEffect, useState } from "preact/hooks";

import { root } from "../api/client.ts";
import { useAnswer } from "../state/answer.ts";

interface Notice {
  text: string;
  date: string;
  active: boolean;
}

export function Notices() {
  const problem = useReadiness();
  const [readsStale, setReadsStale] = useState(false);
  useEffect(() => addEventListener("stale-reads", () => setReadsStale(true), { once: true }), []);
  const notices = useAnswer<Notice[]>("notifications", {}, 15).answer?.data ?? [];
  return (
    <div aria-live="polite">
      {problem && <p class="remark bad">{problem}</p>}
      {readsStale && <p class="remark warning">Any running replica answers, so recent samples may be missing. Reload the page to end that.</p>}
      {notices
        .filter((notice) => notice.active)
        .map((notice) => (
          <p key={notice.text} class="remark warning">
            {notice.text}
          </p>
        ))}
    </div>
  );
}

const READY_SECONDS = 15;
const STARTING_SECONDS = 1;

/** Why the server can't answer; empty if it can. When it can again, pages that failed are loaded again. */
function useReadiness(): string {
  const [problem, show] = useState("");
  useEffect(() => {
    let timer: ReturnType<typeof setTimeout>;
    let isShown = true;
    let last = "";
    const check = async () => {
      let now = "";
      try {
        const response = await fetch(new URL("-/ready", root));
        if (response.status === 503) now = `Ringwood is not ready: ${(await response.text()).replace(/^Service Unavailable:? */, "").trim() || "starting"}`;
      } catch {
        now = "The server does not answer.";
      }
      if (!isShown) return;
      if (last && !now) dispatchEvent(new Event("ready"));
      last = now;
      show(now);
      timer = setTimeout(check, (now ? STARTING_SECONDS : READY_SECONDS) * 1000);
    };
    void check();
    return () => {
      isShown = false;
      clearTimeout(timer);
    };
  }, []);
  return problem;
}
