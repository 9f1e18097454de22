import type { Series } from '../answer'
import { align, drawable, type Line, numberOf } from '../../chart/lines'
import type { Heat } from '../../chart/sheet'

/** Cell is a bucket at a step. */
interface Cell {
  step: number
  low: number
  high: number
  count: number
}

// Thinner rows can't be told apart on a graph.
const mostRows = 100

/** heatOf adds up the histograms of an answer, native ones and classic ones, whose buckets are series with the label le. It is undefined if there are none. */
export function heatOf(series: Series[], times: number[], step: number): Heat | undefined {
  const native = nativeCells(series, times, step)
  const cells = native.concat(classicCells(series, times, step))
  if (!cells.length) return undefined
  const ends = (native.length === cells.length && growingEnds(native)) || commonEnds(cells)
  const rows: Line[] = ends.slice(1).map(() => new Array(times.length).fill(null))
  const there = new Set(cells.map((c) => c.step))
  for (const row of rows) for (const i of there) row[i] = 0
  for (const c of cells) {
    // A bucket that spans several rows is spread over them.
    const from = Math.max(0, lastUpTo(ends, c.low))
    let to = from + 1
    while (to < rows.length && ends[to]! < c.high * (1 - Math.sign(c.high) * 1e-9)) to++
    for (let r = from; r < to; r++) rows[r]![c.step]! += c.count / (to - from)
  }
  let most = 0
  for (const row of rows) for (const v of row) if (v! > most) most = v!
  return { ends, rows, most }
}

/** lastUpTo is the last end that is not above a value, but for what a rounded end is off. */
function lastUpTo(ends: number[], v: number): number {
  let [from, to] = [0, ends.length - 2]
  while (from < to) {
    const mid = (from + to + 1) >> 1
    if (ends[mid]! <= v + Math.abs(v) * 1e-9) from = mid
    else to = mid - 1
  }
  return from
}

function nativeCells(series: Series[], times: number[], step: number): Cell[] {
  const cells: Cell[] = []
  for (const s of series) {
    for (const [t, h] of s.histograms ?? []) {
      const i = Math.round((t * 1000 - times[0]!) / step)
      if (i < 0 || i >= times.length) continue
      for (const [, low, high, count] of h.buckets ?? []) cells.push({ step: i, low: numberOf(low), high: numberOf(high), count: numberOf(count) })
    }
  }
  // The bucket around zero is as narrow as can be. It reaches to its neighbours here.
  let [below, above] = [-Infinity, Infinity]
  for (const c of cells) {
    if (c.low > 0 && c.low < above) above = c.low
    if (c.high < 0 && c.high > below) below = c.high
  }
  for (const c of cells) {
    if (c.low >= 0 || c.high <= 0) continue
    c.low = below === -Infinity ? 0 : below
    c.high = above === Infinity ? Math.max(c.high, Number.MIN_VALUE) : above
  }
  return cells
}

/** classicCells takes from each bucket what the one below it has counted, too. */
function classicCells(series: Series[], times: number[], step: number): Cell[] {
  const histograms = new Map<string, { le: number; line: Line }[]>()
  for (const s of series) {
    if (s.metric.le === undefined || !s.values) continue
    const le = numberOf(s.metric.le)
    if (Number.isNaN(le)) continue
    const of = JSON.stringify(Object.entries(s.metric).filter(([name]) => name !== 'le').sort(([a], [b]) => (a < b ? -1 : 1)))
    const buckets = histograms.get(of) ?? []
    if (!buckets.length) histograms.set(of, buckets)
    buckets.push({ le, line: align(s.values, times, step) })
  }
  const cells: Cell[] = []
  for (const buckets of histograms.values()) {
    buckets.sort((a, b) => a.le - b.le)
    for (let i = 0; i < times.length; i++) {
      let low = buckets[0]!.le > 0 ? 0 : -Infinity
      let sum = 0
      for (const { le, line } of buckets) {
        const v = line[i]
        if (!drawable(v)) continue
        if (le > low) cells.push({ step: i, low, high: le, count: Math.max(0, v - sum) })
        low = le
        sum = Math.max(sum, v)
      }
    }
  }
  return cells
}

/** growingEnds are rows that grow as the buckets of native histograms do, so that the height of a row means the same everywhere. Others than exponential buckets above zero have none. */
function growingEnds(cells: Cell[]): number[] | undefined {
  let [low, high, growth] = [Infinity, 0, Infinity]
  let zero = false
  for (const c of cells) {
    if (c.low < 0 || c.high === Infinity) return undefined
    if (c.low === 0) {
      zero = true
      continue
    }
    const g = Math.log2(c.high / c.low)
    const schema = -Math.log2(g)
    if (Math.abs(schema - Math.round(schema)) > 1e-3) return undefined
    growth = Math.min(growth, 2 ** -Math.round(schema))
    low = Math.min(low, c.low)
    high = Math.max(high, c.high)
  }
  if (high === 0) return undefined
  const span = Math.log2(high / low)
  while (span / growth > mostRows) growth *= 2
  const ends = Array.from({ length: Math.ceil(span / growth - 1e-6) + 1 }, (_, i) => low * 2 ** (i * growth))
  return zero ? [0, ...ends] : ends
}

/** commonEnds are the ends of all buckets. If they are too many, every other is left out until they are not. */
function commonEnds(cells: Cell[]): number[] {
  let ends = [...new Set(cells.flatMap((c) => [c.low, c.high]))].sort((a, b) => a - b)
  while (ends.length > mostRows + 1) ends = ends.filter((_, i) => i % 2 === 0 || i === ends.length - 1)
  return ends
}
