// Tables and their pages.
import type { ReactNode } from "react";
import { linkWith, useRoute } from "../state/route";
import { count } from "../text/format";
import { Empty } from "./blocks";

/** `numeric` lists the positions of right-aligned columns. */
export function Table(props: {
  columns: string[];
  rows: ReactNode[][];
  empty?: string;
  numeric?: number[];
}): ReactNode {
  if (props.rows.length === 0) return props.empty && <Empty>{props.empty}</Empty>;
  const align = (column: number): string | undefined =>
    props.numeric?.includes(column) ? "number" : undefined;
  return (
    <div className="scroll">
      <table>
        <thead>
          <tr>
            {props.columns.map((name, column) => (
              <th key={column} className={align(column)}>
                {name}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {props.rows.map((cells, row) => (
            <tr key={row}>
              {cells.map((cell, column) => (
                <td
                  key={column}
                  className={align(column)}
                  title={
                    typeof cell === "string" && cell.length > 30 ? cell.slice(0, 2000) : undefined
                  }
                >
                  {cell}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

/** For data that is read from a position, which is the URL parameter `param`. */
export function Pager(props: {
  param: string;
  next?: string;
  previous?: string;
  children?: ReactNode;
}): ReactNode {
  const first = useRoute().params[props.param] === undefined;
  if (first && props.next === undefined) return null;
  const button = (label: string, position?: string): ReactNode => (
    <a className="button" href={linkWith({ [props.param]: position })}>
      {label}
    </a>
  );
  return (
    <nav className="tools pager" aria-label="Pages">
      <small>{props.children}</small>
      {!first && button("First")}
      {props.previous !== undefined && button("Previous", props.previous)}
      {props.next !== undefined && button("Next", props.next)}
    </nav>
  );
}

/** Shows a part of a long list. */
export function Paged<T>(props: {
  param: string;
  items: T[];
  size?: number;
  children: (items: T[]) => ReactNode;
}): ReactNode {
  const { param, items, size = 25 } = props;
  const requested = Number.parseInt(useRoute().params[param] ?? "", 10);
  const start = requested > 0 && requested < items.length ? requested : 0;
  const end = Math.min(start + size, items.length);
  return (
    <>
      {props.children(items.slice(start, end))}
      <Pager
        param={param}
        previous={start > size ? String(start - size) : undefined}
        next={end < items.length ? String(end) : undefined}
      >
        {count(start + 1)} to {count(end)} of {count(items.length)}
      </Pager>
    </>
  );
}
