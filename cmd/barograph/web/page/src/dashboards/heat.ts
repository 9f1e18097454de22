// Turns series into the rows of a heatmap or a state timeline.
import { colourOf } from '../chart/colours'
import { extentOf, type Line, numberOf } from '../chart/lines'
import type { Heat } from '../chart/sheet'
import { axisTicks, format } from '../units/units'
import { seriesColour } from './colours'
import { colourMode, display, type Scale, scalesOf, thresholdsOf } from './display'
import type { Cell } from './frames'
import { at, type Json, text } from './json'
import type { Plan } from './queries'
import { labelOf } from './results'
import { onSteps, type Series, spanOf, stepsFor } from './series'

/** held returns a value for each step. A value lasts until the next one if that is at most span away, and otherwise for its own step. */
function held(series: Series, plan: Plan, span = 0): Cell[] {
  const cells = onSteps(series, plan)
  const own = Math.ceil(stepsFor(series, plan).step / plan.step)
  const present = cells.flatMap((cell, i) => (cell === null ? [] : i))
  for (const [n, i] of present.entries()) {
    const next = present[n + 1] ?? Infinity
    cells.fill(cells[i] ?? null, i, Number.isFinite(next) && (next - i) * plan.step <= span ? next : Math.min(next, i + own))
  }
  return cells
}

const lineOf = (series: Series, plan: Plan): Line => held(series, plan).map((v) => (v === null ? null : Number(v)))

const withMost = (heat: Omit<Heat, 'most'>): Heat => ({ ...heat, most: Math.max(0, extentOf(heat.rows)?.[1] ?? 0) })

// The number of rows into which values are counted.
const calculatedRows = 12

/** counted has, for each range of values, the number of series that are in it. */
function counted(lines: Line[]): Heat {
  const [low, high] = extentOf(lines) ?? [0, 0]
  const [first = low, second = first + (Math.abs(first) / 10 || 1)] = axisTicks([low, high], calculatedRows, 'none')
  const size = second - first
  const lowest = Math.floor(low / size + 1e-9)
  const rowOf = (v: number) => Math.floor(v / size + 1e-9) - lowest
  const rows = Array.from({ length: Math.min(rowOf(high) + 1, 100) }, () => lines[0]?.map(() => 0) ?? [])
  for (const line of lines) {
    for (const [i, v] of line.entries()) {
      const row = v === null ? undefined : rows[rowOf(v)]
      if (row) row[i] = (row[i] ?? 0) + 1
    }
  }
  return withMost({ rows, ends: [...rows, []].map((_, r) => (lowest + r) * size) })
}

/** heatOf makes a row of each series. If they are the buckets of a histogram, the rows are sorted and labelled by their bounds. */
export function heatOf(series: Series[], options: Json, plan: Plan): Heat {
  const lines = series.map((s) => lineOf(s, plan))
  if (options.calculate) return counted(lines)
  const unit = text(at(options, 'cellValues.unit')) || undefined
  const bounds = series.map((s) => numberOf(labelOf(s.labels, 'le') || s.name.trim() || 'NaN'))
  if (bounds.some(Number.isNaN) || at(options, 'rowsFrame.layout') === 'unknown')
    return withMost({ rows: lines, ends: [], names: series.map((s) => s.name), unit })
  // Series with the same bound, such as le="1" and le="1.0", are added up.
  const sums = new Map<number, Line>()
  for (const [i, bound] of bounds.entries()) {
    const before = sums.get(bound)
    sums.set(bound, lines[i]?.map((v, n) => (v === null ? (before?.[n] ?? null) : v + (before?.[n] ?? 0))) ?? [])
  }
  const ends = [...sums.keys()].sort((a, b) => a - b)
  const rows = ends.map((end) => sums.get(end) ?? [])
  // An empty first bucket that cannot begin at zero only marks where the second begins.
  if ((ends[0] ?? 0) <= 0 && rows.length > 1 && !rows[0]?.some(Boolean)) return withMost({ rows: rows.slice(1), ends, unit })
  return withMost({ rows, ends: [(ends[0] ?? 0) > 0 ? 0 : -Infinity, ...ends], unit })
}

/** stateOf returns the text and the colour of a value. With thresholds, all values between two of them are one state. */
function stateOf(value: Cell, { config, type }: Series, scale: Scale, merged: boolean): { text: string; colour?: string } {
  const shown = display(value, config, scale, type)
  const steps = thresholdsOf(config, scale)
  const byThreshold = (colourMode(config) || 'thresholds') === 'thresholds' && typeof value === 'number'
  const colour = byThreshold || shown.mapped || colourMode(config) !== 'thresholds' ? seriesColour(shown.colour) : undefined
  if (!merged || !byThreshold || !shown.threshold || shown.mapped) return { text: shown.text, colour }
  const next = shown.threshold.startsWith('≥') && steps.find((s) => s.value > value)
  return { text: next ? `${shown.threshold}, < ${format(next.value, text(config.unit) || 'none')}` : shown.threshold, colour }
}

/** timelineOf has a row for each series, with the first at the top. */
export function timelineOf(series: Series[], options: Json, plan: Plan): Heat {
  const scales = scalesOf(series)
  const states: NonNullable<Heat['states']> = []
  const known = new Map<string, number>()
  const rows = series.map((s, i) => {
    const own = new Map<Cell, number | null>()
    const indexOf = (value: Cell) => {
      const { text, colour } = stateOf(value, s, scales[i] ?? { min: 0, max: 1 }, options.mergeValues !== false)
      const key = `${colour} ${text}`
      if (text && !known.has(key)) known.set(key, states.push({ text, colour: colour ?? colourOf(states.length) }) - 1)
      return known.get(key) ?? null
    }
    return held(s, plan, spanOf(s, plan)).map((value) => {
      if (!own.has(value)) own.set(value, indexOf(value))
      return own.get(value) ?? null
    })
  })
  return { rows: rows.reverse(), names: series.map((s) => s.name).reverse(), ends: [], most: 0, states }
}
