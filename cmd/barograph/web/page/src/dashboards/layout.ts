import type { Scope } from './interpolate'
import { type Box, columns, type Panel, type Row } from './model'

/** Placed is a panel, or one copy of a repeated panel, with its place within its row. */
export interface Placed {
  key: string
  panel: Panel
  box: Box
  scope: Scope
}

export interface PlacedRow {
  key: string
  row: Row
  scope: Scope
  panels: Placed[]
}

/** The limit on panels and rows, including their copies. */
export const maxPanels = 1000

/** copies returns one scope for each selected value of a variable. */
function copies(scope: Scope, name: string): [key: string, scope: Scope][] {
  const chosen = scope.get(name)
  if (!chosen?.selected.length) return [['', scope]]
  return chosen.selected.slice(0, maxPanels + 1).map((o) => [o.value, new Map(scope).set(name, { regex: chosen.regex, selected: [o] })])
}

/** layOut repeats rows and panels, and moves each panel up as far as it goes. */
export function layOut(rows: Row[], outer: Scope): { rows: PlacedRow[]; truncated: boolean } {
  const placed: PlacedRow[] = []
  let count = 0
  for (const [r, row] of rows.entries()) {
    for (const [rowValue, rowScope] of copies(outer, row.repeat)) {
      if (++count > maxPanels) return { rows: placed, truncated: true }
      const panels: Placed[] = []
      placed.push({ key: `${r} ${rowValue}`, row, scope: rowScope, panels })
      const heights = new Array<number>(columns).fill(0)
      for (const [p, panel] of row.panels.entries()) {
        const all = copies(rowScope, panel.repeat)
        const perLine = all.length > 1 ? Math.min(all.length, panel.perLine) : 0
        for (const [i, [value, scope]] of all.entries()) {
          if (++count > maxPanels) return { rows: placed, truncated: true }
          const edge = (n: number) => Math.round((n * columns) / perLine)
          const x = perLine ? edge(i % perLine) : panel.box.x
          const w = perLine ? edge((i % perLine) + 1) - x : panel.box.w
          const y = Math.max(...heights.slice(x, x + w))
          heights.fill(y + panel.box.h, x, x + w)
          panels.push({ key: `${p} ${value}`, panel, box: { x, y, w, h: panel.box.h }, scope })
        }
      }
    }
  }
  return { rows: placed, truncated: false }
}
