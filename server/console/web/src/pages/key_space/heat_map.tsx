// Time against key ranges. A click selects a row, and a drag zooms.
import { type PointerEvent, type ReactNode, useEffect, useRef, useState } from "react";
import type { Load } from "../../api/load";
import { linkWith } from "../../state/route";
import { showKey } from "../../text/bytes";
import { clock } from "../../text/format";
import type { HeatRow } from "./heat_grid";

interface Cell {
  row: number;
  column: number;
}

/** The square root keeps light loads visible. Brightness rises with the load. */
function colorOf(share: number): string {
  const level = Math.sqrt(share);
  return `oklch(${0.24 + 0.7 * level} ${0.04 + 0.17 * Math.sin(level * 2.3)} ${270 + 190 * level})`;
}

const SCALE = `linear-gradient(to right, ${[0, 1, 2, 3, 4, 5].map((stop) => colorOf((stop / 5) ** 2))})`;

function spanOf(a: number, b: number): [number, number] {
  return [Math.min(a, b), Math.max(a, b) + 1];
}

function columnOf(load: Load, step: v1.LoadStep): number {
  return (Number(step.end_ms) - load.from) / Number(load.step_ms) - 1;
}

function paint(
  canvas: HTMLCanvasElement | null,
  load: Load,
  rows: HeatRow[],
  highest: number,
): void {
  const context = canvas?.getContext("2d");
  if (!context) return;
  context.reset();
  for (const [index, step] of load.steps.entries()) {
    for (const [y, { values }] of rows.entries()) {
      context.fillStyle = colorOf((values[index] ?? 0) / (highest || 1));
      context.fillRect(columnOf(load, step), y, 1, 1);
    }
  }
}

function zoomLink(load: Load, rows: HeatRow[], a: Cell, b: Cell): string {
  const [top, bottom] = spanOf(a.row, b.row);
  const start = showKey(rows[top]?.start ?? "");
  if (a.row === b.row && Math.abs(a.column - b.column) < 2) return linkWith({ row: start });
  const [from, to] = spanOf(a.column, b.column).map((column) =>
    String(load.from + column * Number(load.step_ms)),
  );
  return linkWith({ start, end: showKey(rows[bottom - 1]?.end ?? ""), from, to, row: undefined });
}

export function HeatMap(props: {
  load: Load;
  rows: HeatRow[];
  selected: HeatRow;
  format: (value: number) => string;
}): ReactNode {
  const { load, rows, format } = props;
  const canvas = useRef<HTMLCanvasElement>(null);
  const [pointer, setPointer] = useState<Cell>();
  const [anchor, setAnchor] = useState<Cell>();
  const columns = (load.to - load.from) / Number(load.step_ms);
  const highest = Math.max(...rows.map(({ values }) => Math.max(...values)));
  useEffect(() => paint(canvas.current, load, rows, highest), [load, rows, highest]);

  const cellAt = (event: PointerEvent): Cell => {
    const box = event.currentTarget.getBoundingClientRect();
    const within = (share: number, cells: number): number =>
      Math.max(0, Math.min(cells - 1, Math.floor(share * cells)));
    return {
      row: within((event.clientY - box.top) / box.height, rows.length),
      column: within((event.clientX - box.left) / box.width, columns),
    };
  };
  const insetOf = (a: Cell, b: Cell): string => {
    const [top, bottom] = spanOf(a.row, b.row);
    const [left, right] = spanOf(a.column, b.column);
    return [top / rows.length, 1 - right / columns, 1 - bottom / rows.length, left / columns]
      .map((share) => `${100 * share}%`)
      .join(" ");
  };
  const readout = ({ row, column }: Cell): string => {
    const value =
      rows[row]?.values[load.steps.findIndex((step) => columnOf(load, step) === column)];
    return `${rows[row]?.label} at ${clock(load.from + (column + 1) * Number(load.step_ms))}: ${value === undefined ? "not recorded" : format(value)}`;
  };
  return (
    <div className="heat">
      <nav aria-label="Key ranges">
        {rows.map((row) => (
          <a
            key={row.start}
            href={linkWith({ row: showKey(row.start) })}
            title={row.label}
            aria-current={row === props.selected}
          >
            <span className="key">
              <bdi>{row.label}</bdi>
            </span>
            <small>{format(row.mean)}</small>
          </a>
        ))}
      </nav>
      <div
        className="cells"
        onPointerMove={(event) => setPointer(cellAt(event))}
        onPointerLeave={() => setPointer(undefined)}
        onPointerDown={(event) => {
          if (event.button !== 0) return;
          event.currentTarget.setPointerCapture(event.pointerId);
          setAnchor(cellAt(event));
        }}
        onPointerUp={(event) => {
          if (anchor) location.assign(zoomLink(load, rows, anchor, cellAt(event)));
          setAnchor(undefined);
        }}
      >
        <canvas ref={canvas} width={columns} height={rows.length} />
        {pointer && (
          <div className="selection" style={{ inset: insetOf(anchor ?? pointer, pointer) }} />
        )}
      </div>
      <div className="axis">
        {[0, 1, 2, 3, 4].map((part) => (
          <small key={part}>{clock(load.from + ((load.to - load.from) * part) / 4)}</small>
        ))}
      </div>
      <small className="scale">
        0<i style={{ background: SCALE }} />
        {format(highest)}
      </small>
      <small className="readout">
        {pointer ? readout(pointer) : "Click a row for its shard. Drag to zoom."}
      </small>
    </div>
  );
}
