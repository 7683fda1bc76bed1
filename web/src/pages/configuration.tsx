/** The loaded configuration. */

import { CopyButton, Failure } from "../parts/basics.tsx";
import { useAnswer } from "../state/answer.ts";

export default function ConfigurationPage() {
  const { answer, error, again } = useAnswer<{ yaml: string }>("status/config");
  // A complete configuration has all its defaults.
  const isReduced = answer?.data.yaml.includes("scrape_timeout") === false;
  return (
    <>
      <div class="controls">
        <h1>Configuration</h1>
        <CopyButton text={() => answer?.data.yaml ?? ""}>Copy</CopyButton>
      </div>
      <Failure error={error} again={again} />
      {isReduced && <p class="remark">Only the intervals are shown. The rest needs the right admin for all tenants, and no chosen tenant.</p>}
      <pre tabIndex={0}>{answer?.data.yaml}</pre>
    </>
  );
}
