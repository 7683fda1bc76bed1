/** The command-line flags of this process. */

import { Code, Failure, Filter } from "../parts/basics.tsx";
import { GrowingTable } from "../parts/growing.tsx";
import { useAnswer } from "../state/answer.ts";
import { useParameter } from "../state/location.ts";
import { search } from "../text/filter.ts";

export default function FlagsPage() {
  const { answer, error, again } = useAnswer<Record<string, string>>("status/flags");
  const [filter, setFilter] = useParameter("search");
  const rows = search(filter, Object.entries(answer?.data ?? {}), ([name, value]) => ({ texts: [`--${name}=${value}`] }));
  return (
    <>
      <div class="controls">
        <h1>Flags</h1>
        <Filter value={filter} change={setFilter} placeholder="Name or value" />
      </div>
      <Failure error={error} again={again} />
      {answer && (
        <GrowingTable
          label="Flags"
          rows={rows}
          name={([name]) => name}
          sorted={[0, false]}
          empty="No flag matches."
          columns={[
            { title: "Flag", share: 40, order: ([name]) => name, cell: ([name]) => <Code text={`--${name}`} /> },
            { title: "Value", share: 60, order: ([, value]) => value, cell: ([, value]) => value && <Code text={value} /> },
          ]}
        />
      )}
    </>
  );
}
