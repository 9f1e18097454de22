import type { Histogram } from './answer'
import { numberOf } from '../chart/lines'
import { si } from '../units/units'

/** Bar is a bucket of a native histogram in a picture that is 1 wide and 1 high. */
export interface Bar {
  left: number
  width: number
  height: number
  text: string
}

/**
 * barsOf draws a histogram's buckets. Those of exponential histograms are equally wide on a logarithmic axis, with gaps where nothing was
 * observed. Where a bucket touches zero or has no end there is no such axis: then they stand side by side.
 */
export function barsOf(h: Histogram): Bar[] {
  const all = (h.buckets ?? []).map(([, low, high, count]) => ({ low: numberOf(low), high: numberOf(high), count: Number(count) })).sort((a, b) => a.low - b.low)
  if (!all.length) return []
  const most = Math.max(...all.map((b) => b.count))
  const ends = [all[0]!.low, all.at(-1)!.high] as const
  const exponential = ends[0] > 0 && Number.isFinite(ends[1])
  const place = (v: number) => Math.log(v / ends[0]) / Math.log(ends[1] / ends[0])
  return all.map(({ low, high, count }, i) => ({
    left: exponential ? place(low) : i / all.length,
    width: exponential ? place(high) - place(low) : 1 / all.length,
    height: most > 0 ? count / most : 0,
    text: `${si(low, 4)} – ${si(high, 4)}: ${si(count, 6)}`,
  }))
}
