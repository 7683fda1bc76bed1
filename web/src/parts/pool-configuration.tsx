/** The configuration of a scrape pool in a dialog. */

import { useAnswer } from "../state/answer.ts";
import { CopyButton, Failure } from "./basics.tsx";
import { Dialog } from "./dialog.tsx";

export function PoolConfiguration({ pool, close }: { pool: string; close: () => void }) {
  const { answer, error } = useAnswer<{ yaml: string }>("scrape_pools/config", { scrapePool: pool });
  return (
    <Dialog label={`Configuration of ${pool}`} close={close}>
      <CopyButton text={() => answer?.data.yaml ?? ""}>Copy</CopyButton>
      <Failure error={error} />
      <pre tabIndex={0}>{answer?.data.yaml}</pre>
    </Dialog>
  );
}
