import { rangeOf } from '../../chart/axes'
import { type Choice, chosen } from '../../chart/choice'
import { colourOf, paint } from '../../chart/colours'
import { lightFill, stackFill } from '../../chart/layout'
import { align, extentOf, integral, type Line } from '../../chart/lines'
import type { Shade, Sheet, Stretch, Threshold } from '../../chart/sheet'
import { stack } from '../../chart/stack'
import { formatDigits } from '../../units/units'
import { type Exemplar, keyOf, nameOf, type Series, split } from '../answer'
import { dotsOf } from './exemplars'
import { heatOf } from './heat'
import { type Op, partnerOf, stretchesOf } from './limits'

/** Limit is a line that series are compared with: a number, or series. */
export interface Limit {
  op: Op
  value?: number
  series?: Series[]
}

/** Row is a series with its colour, and its values on the steps. */
export interface Row {
  key: string
  name: string
  series: Series
  colour: string
  line: Line
}

export type Mode = 'lines' | 'stacked' | 'heatmap'

const day = 86400e3

/** rowsOf aligns an answer. Series of native histograms alone have no line. */
export function rowsOf(series: Series[], times: number[], step: number, kept: Map<string, number>): Row[] {
  const keys = series.map((s) => keyOf(s.metric))
  const colours = paint(keys, kept)
  const names = series.length > 1 ? split(series.map((s) => s.metric)).differ : undefined
  return series.map((s, i) => ({
    key: keys[i] ?? '',
    name: nameOf(s.metric, names).replace(/^\{(.*)\}$/s, '$1') || 'Value',
    series: s,
    colour: colourOf(colours[i] ?? 0),
    line: align(s.values, times, step),
  }))
}

/** yesterdayOf aligns the answer of a day earlier with today's. */
export function yesterdayOf(series: Series[], times: number[], step: number, kept: Map<string, number>): Row[] {
  return rowsOf(
    series,
    times.map((t) => t - day),
    step,
    kept,
  )
}

/** Asked is what a sheet is made of. */
export interface Asked {
  times: number[]
  step: number
  rows: Row[]
  yesterday: Row[]
  limits: Limit[]
  exemplars: Exemplar[]
  shades: Shade[]
  mode: Mode
  unit?: string
  /** Where the axis of values begins, whatever the values are. */
  floor?: number
  choice: Choice
}

/** sheetOf works out what is drawn. Native histograms are always a heatmap if there is nothing else, and series without buckets never are. */
export function sheetOf({ times, step, rows, yesterday, limits, exemplars, shades, mode, unit, floor, choice }: Asked): Sheet {
  const common = { times, step, shades, dots: dotsOf(exemplars, times[0] ?? 0, times.at(-1) ?? 0) }
  if (mode === 'heatmap' || (rows.length > 0 && rows.every((r) => !r.series.values?.length && r.series.histograms?.length))) {
    const heat = heatOf(
      rows.map((r) => r.series),
      times,
      step,
    )
    // The axis has the bounds of buckets, and the unit is that of the values, which for classic buckets are counts.
    const native = rows.every((r) => r.series.histograms?.length)
    if (heat)
      return { ...common, heat, traces: [], thresholds: [], left: { range: [0, heat.rows.length], unit: native ? unit : undefined } }
  }
  const seen = rows.filter((r) => chosen(choice, r.key))
  const before = yesterday.filter((r) => chosen(choice, r.key))
  const layers = mode === 'stacked' ? stack(seen.map((r) => r.line)) : undefined
  const earlier = new Map(layers ? [] : before.map((r) => [r.key, r.line]))
  const traces = seen.map(({ key, name, colour, line }, i) => ({
    key,
    name,
    colour,
    unit,
    values: line,
    line: layers?.[i]?.top ?? line,
    base: layers?.[i]?.base,
    yesterday: earlier.get(key),
    width: seen.length > 50 ? 1 : seen.length > 10 || layers ? 1.5 : 2,
    fill: layers ? stackFill : lightFill(seen.length),
  }))
  // In a stack, yesterday's sum is one line. A threshold applies to each series and not to their sum, so it is left out.
  const ghosts = layers
    ? stack(before.map((r) => r.line))
        .slice(-1)
        .map((l) => ({ line: l.top, colour: 'var(--dim)' }))
    : before
  const { thresholds, beyond } = compare(seen, layers && seen.length > 1 ? [] : limits, { times, step, unit })
  const numbers = thresholds.flatMap((t) => (typeof t.line === 'number' ? [t.line] : (extentOf([t.line]) ?? [])))
  const integers = numbers.every(Number.isInteger) && integral([...traces, ...ghosts].map((t) => t.line))
  const [low, high] = rangeOf(extentOf([...traces.flatMap((t) => [t.line, t.base ?? []]), ...ghosts.map((g) => g.line)]), numbers)
  return {
    ...common,
    traces,
    ghosts,
    thresholds,
    beyond,
    left: { range: [floor !== undefined && floor < high ? floor : low, high], unit, integers },
  }
}

/** compare returns the lines of limits, and the parts of rows that lie beyond them. */
function compare(rows: Row[], limits: Limit[], { times, step, unit }: Pick<Asked, 'times' | 'step' | 'unit'>) {
  const thresholds: Threshold[] = []
  const beyond: Stretch[] = []
  const truthOf = ({ series: { holds } }: Row) =>
    holds &&
    align(
      [...holds].map((t) => [t, '1']),
      times,
      step,
    )
  for (const limit of limits) {
    if (limit.value !== undefined) {
      thresholds.push({ label: `${limit.op} ${formatDigits(limit.value, unit, 5)}`, line: limit.value })
      for (const r of rows) beyond.push(...stretchesOf(r.line, limit.op, limit.value, truthOf(r)))
      continue
    }
    const others = (limit.series ?? []).map((s) => Object.entries(s.metric))
    const lines = (limit.series ?? []).map((s) => align(s.values, times, step))
    const used = new Set<number>()
    for (const r of rows) {
      const partner = partnerOf(r.series.metric, others)
      if (partner === undefined) continue
      used.add(partner)
      beyond.push(...stretchesOf(r.line, limit.op, lines[partner] ?? [], truthOf(r)))
    }
    // Only one line gets the label. Identical lines are drawn once.
    const drawn = new Set<string>()
    lines.forEach((line, i) => {
      const text = line.join()
      if ((used.size && !used.has(i)) || drawn.has(text)) return
      thresholds.push({ label: drawn.size ? '' : limit.op, line })
      drawn.add(text)
    })
  }
  return { thresholds, beyond }
}
