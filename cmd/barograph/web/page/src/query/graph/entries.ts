// The rows of the table below the graph.
import { type Line, numberOf } from '../../chart/lines'
import { type Histogram, keyOf, type Labels, type Sample } from '../answer'
import type { Row } from './sheet'

/** Entry is a series of the graph, of the instant query at its end, or of both. */
export interface Entry {
  key: string
  metric: Labels
  /** Set if the series is in the graph. */
  colour?: string
  min?: number
  max?: number
  last?: number
  histogram?: Histogram
  /** If the series has ended, the time of its last value in the graph, in milliseconds. */
  stale?: number
}

/** Order sorts by a label, or by one of the values. */
export type Order = { down: boolean } & ({ label: string; value?: undefined } | { value: 'min' | 'max' | 'last'; label?: undefined })

/** writeOrder writes an order for a link: max or label:job, after a minus sign if it descends. */
export const writeOrder = ({ down, label, value }: Order): string => (down ? '-' : '') + (value ?? `label:${label}`)

export function readOrder(text = ''): Order | undefined {
  const down = text.startsWith('-')
  const by = down ? text.slice(1) : text
  if (by === 'min' || by === 'max' || by === 'last') return { value: by, down }
  return by.startsWith('label:') ? { label: by.slice('label:'.length), down } : undefined
}

/** entriesOf joins the samples of the instant query with the rows of the graph. Series that only the graph has come last. */
export function entriesOf(samples: Sample[], rows: Row[]): Entry[] {
  const entries = new Map<string, Entry>()
  for (const { metric, value, histogram } of samples) {
    const key = keyOf(metric)
    entries.set(key, { key, metric, last: value && numberOf(value[1]), histogram: histogram?.[1] })
  }
  for (const { key, series, colour, line } of rows) {
    const [value, histogram] = [series.values?.at(-1), series.histograms?.at(-1)]
    const newest =
      histogram && histogram[0] > (value?.[0] ?? -Infinity)
        ? { histogram: histogram[1], stale: histogram[0] * 1000 }
        : value && { last: numberOf(value[1]), stale: value[0] * 1000 }
    const entry = entries.get(key) ?? { key, metric: series.metric, ...newest }
    // A sample may arrive between the two queries. The last value must be the graph's, or it could exceed the maximum.
    const current = line.at(-1) ?? undefined
    // The instant query of a comparison also lacks series that go on, but do not satisfy it.
    const stale = current === undefined ? entry.stale : undefined
    entries.set(key, { ...entry, last: current ?? entry.last, stale, colour, ...extremesOf(line) })
  }
  return [...entries.values()]
}

/** extremesOf includes infinities, which the graph cannot draw. */
function extremesOf(line: Line): Pick<Entry, 'min' | 'max'> {
  let [min, max] = [Infinity, -Infinity]
  for (const v of line) {
    if (v !== null && v < min) min = v
    if (v !== null && v > max) max = v
  }
  return min <= max ? { min, max } : {}
}

const collator = new Intl.Collator(undefined, { numeric: true })

/** sorted puts entries in an order. Those without a number come last, and by the last value, current series precede stale ones. */
export function sorted(entries: Entry[], order?: Order): Entry[] {
  if (!order) return entries
  const way = order.down ? -1 : 1
  const { label, value } = order
  if (label !== undefined) return entries.toSorted((a, b) => way * collator.compare(a.metric[label] ?? '', b.metric[label] ?? ''))
  const number = (e: Entry) => e[value] ?? (value === 'last' ? Number(e.histogram?.count) : NaN)
  const rank = (e: Entry) => (value === 'last' && e.stale !== undefined ? 2 : 0) + (Number.isNaN(number(e)) ? 1 : 0)
  return entries.toSorted((a, b) => rank(a) - rank(b) || way * (number(a) - number(b)) || 0)
}

/** exactly writes a value with all its digits, as the API does. */
export function exactly(value: number): string {
  return value === Infinity ? '+Inf' : value === -Infinity ? '-Inf' : String(value)
}
