/** Long lists, of which only as many items are rendered as a person has scrolled to. */

import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";

import { whole } from "../text/number.ts";
import { Wrapped } from "./basics.tsx";
import { useWidth } from "./width.ts";

/** Renders `step` items, and `step` more each time the end comes into view. `reset` starts again from the top. */
export function useGrowing<T>(items: readonly T[], reset: unknown, step = 100): { shown: readonly T[]; end: ComponentChildren } {
  const [limit, setLimit] = useState(step);
  const end = useRef<HTMLDivElement>(null);
  useEffect(() => setLimit(step), [reset]);
  const rest = items.length - limit;
  useEffect(() => {
    if (rest <= 0 || !end.current) return;
    const watcher = new IntersectionObserver(([entry]) => entry?.isIntersecting && setLimit((count) => count + step), { rootMargin: "600px" });
    watcher.observe(end.current);
    return () => watcher.disconnect();
  }, [rest > 0, limit]);
  return {
    shown: rest > 0 ? items.slice(0, limit) : items,
    end: rest > 0 && (
      <div ref={end} class="more">
        <button type="button" onClick={() => setLimit((count) => count + step)}>
          Show more ({whole(rest)} left)
        </button>
      </div>
    ),
  };
}

export interface Column<T> {
  title: string;
  cell: (row: T) => ComponentChildren;
  isNumber?: boolean;
  /** For long text: its share of the table's width, in percent. In a stacked row, it has a line of its own and no title. */
  share?: number;
  /** What the column is sorted by; without it, it is not sortable. */
  order?: (row: T) => number | string;
}

interface TableProps<T> {
  label: string;
  columns: readonly Column<T>[];
  rows: readonly T[];
  /** A name for each row that stays the same when data are loaded again. */
  name: (row: T, index: number) => string;
  /** What stands below a row, over all columns, such as an error. */
  below?: (row: T) => ComponentChildren;
  /** Whether the table scrolls sideways where it does not fit, instead of stacking its cells. */
  keepsColumns?: boolean;
  reset?: unknown;
  empty?: ComponentChildren;
  sorted?: [column: number, isDescending: boolean];
}

/** The least width in pixels in which a column is readable. */
const WIDTHS = { number: 70, text: 100, long: 200 };
/** A stacked table with fewer rows has no buttons for sorting. */
const MIN_SORTED_ROWS = 6;

/**
 * A table whose rows appear while one scrolls, sorted by the column that was clicked.
 * Where the columns do not fit side by side, the cells of each row are stacked.
 */
export function GrowingTable<T>(props: TableProps<T>) {
  return props.rows.length === 0 ? <p class="quiet">{props.empty ?? "None."}</p> : <Table {...props} />;
}

function Table<T>(props: TableProps<T>) {
  const { columns } = props;
  const [order, setOrder] = useState<[number, boolean] | undefined>(props.sorted);
  const by = order && columns[order[0]]?.order;
  const rows = by ? [...props.rows].sort((a, b) => compare(by(a), by(b)) * (order[1] ? -1 : 1)) : props.rows;
  const { shown, end } = useGrowing(rows, props.reset);
  const place = useRef<HTMLDivElement>(null);
  const width = useWidth(place);
  const readable = columns.reduce((sum, column) => sum + WIDTHS[column.share ? "long" : column.isNumber ? "number" : "text"], 0);
  // The content decides what fits, so each rendering measures it.
  useLayoutEffect(() => {
    const element = place.current!;
    const canStack = !props.keepsColumns && width > 0;
    element.classList.toggle("stacked", canStack && width < readable);
    if (canStack && width >= readable && element.scrollWidth > element.clientWidth) element.classList.add("stacked");
  });
  return (
    <div class="scrolling" ref={place}>
      <table aria-label={props.label}>
        <thead class={rows.length < MIN_SORTED_ROWS || !columns.some((column) => column.order) ? "optional" : ""}>
          <tr>
            {columns.map((column, index) => {
              const isSorted = order?.[0] === index;
              const sort = () => setOrder([index, isSorted ? !order[1] : column.isNumber === true]);
              return (
                <th key={index} scope="col" class={classOf(column)} style={{ width: column.share && `${column.share}%` }} aria-sort={isSorted ? (order[1] ? "descending" : "ascending") : undefined}>
                  {column.order ? (
                    <button type="button" class="plain" onClick={sort}>
                      {column.title}
                    </button>
                  ) : (
                    column.title
                  )}
                </th>
              );
            })}
          </tr>
        </thead>
        <tbody>
          {shown.map((row, index) => (
            <Row key={props.name(row, index)} row={row} columns={columns} below={props.below?.(row)} />
          ))}
        </tbody>
      </table>
      {end}
    </div>
  );
}

function Row<T>({ row, columns, below }: { row: T; columns: readonly Column<T>[]; below: ComponentChildren }) {
  return (
    <>
      <tr class={below ? "continued" : ""}>
        {columns.map((column, index) => {
          const content = column.cell(row);
          return (
            <td key={index} class={classOf(column)} data-title={column.title || undefined}>
              {typeof content === "string" ? content && <Wrapped text={content} /> : content}
            </td>
          );
        })}
      </tr>
      {below && (
        <tr class="below">
          <td class="long" colSpan={columns.length}>
            <div>{below}</div>
          </td>
        </tr>
      )}
    </>
  );
}

function classOf<T>(column: Column<T>): string {
  return column.isNumber ? "number" : column.share ? "long" : "";
}

function compare(a: number | string, b: number | string): number {
  if (typeof a === "number" && typeof b === "number") return a - b;
  return String(a).localeCompare(String(b), "en", { numeric: true });
}
