/** The configuration of a scrape pool in a dialog, as the scrapers of one ring have it. */

import { useAnswer } from "../state/answer.ts";
import { CopyButton, Failure } from "./basics.tsx";
import { Dialog } from "./dialog.tsx";

export function PoolConfiguration({ pool, ring, close }: { pool: string; ring: string | undefined; close: () => void }) {
  const { answer, error } = useAnswer<{ yaml: string }>("scrape_pools/config", { scrapePool: pool, ring });
  return (
    <Dialog label={`Configuration of ${pool}${ring ? ` in ring ${ring}` : ""}`} close={close}>
      <CopyButton text={() => answer?.data.yaml ?? ""}>Copy</CopyButton>
      <Failure error={error} />
      <pre tabIndex={0}>{answer?.data.yaml}</pre>
    </Dialog>
  );
}
