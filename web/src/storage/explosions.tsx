/** The label explosions that go on now, each with the command that stops it. */

import { CopyButton, Wrapped } from "../parts/basics.tsx";
import type { Problem } from "../parts/health.tsx";
import { useAnswer } from "../state/answer.ts";

export function Explosions() {
  // Only users with access to the whole cluster get this answer. The page has everything else for the others, so it shows no error.
  const { answer } = useAnswer<{ problems: Problem[] | null }>("status/cluster", {}, 10);
  const explosions = (answer?.data.problems ?? []).filter(({ id }) => id === "RingwoodSeriesExploding");
  return (
    <>
      {explosions.map(({ text, remedy }) => (
        <section key={remedy ?? text}>
          <p class="remark warning">{text}</p>
          {remedy && (
            <>
              <div class="controls">
                <span>This command drops these series at their source for a day. It first shows who reads them.</span>
                <CopyButton text={() => remedy}>Copy</CopyButton>
              </div>
              <pre class="wrapping">
                <Wrapped text={remedy} />
              </pre>
            </>
          )}
        </section>
      ))}
    </>
  );
}
