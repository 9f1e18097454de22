import { showTime } from '../app/time'
import { extentOf, type Line } from './lines'
import type { Axis } from './sheet'

/** timeLabels are those of an axis whose labels are so many milliseconds apart. The date stands below the first time and where it changes. */
export function timeLabels(times: number[], apart: number): string[] {
  let last = ''
  return times.map((t) => {
    const text = showTime(t)
    const [date, time] = [text.slice(0, 10), text.slice(11)]
    const below = apart < 86400e3 ? date : date.slice(0, 4)
    const above =
      apart < 1000
        ? time + (t / 1000 - Math.floor(t / 1000)).toFixed(3).slice(1)
        : apart < 60e3
          ? time
          : apart < 86400e3
            ? time.slice(0, 5)
            : date.slice(5)
    const label = below === last ? above : `${above}\n${below}`
    last = below
    return label
  })
}

/** shortTimeLabels take one line, for low graphs. The date replaces the time at midnight. */
export function shortTimeLabels(times: number[], apart: number): string[] {
  return timeLabels(times, apart).map((label, i) => {
    const text = showTime(times[i] ?? 0)
    return apart >= 60e3 && text.endsWith('00:00:00') ? text.slice(5, 10) : label.replace(/\n.*/, '')
  })
}

/** timeSpace returns the least distance between the ticks of a time axis, in pixels. Finer ticks have longer labels. */
export function timeSpace(pixelsPerSecond: number): number {
  const [minutes, seconds, milliseconds] = [52, 72, 100]
  // The longest intervals whose labels have milliseconds and seconds are half a second and half a minute.
  if (pixelsPerSecond * 0.5 >= seconds) return milliseconds
  return pixelsPerSecond * 30 >= minutes ? seconds : minutes
}

/** unclipped labels the ticks, and leaves out a label at either end that does not fit. The first one that is left gets the date. */
export function unclipped(times: number[], label: (times: number[]) => string[], fits: (time: number, text: string) => boolean): string[] {
  const skipped = fits(times[0] ?? 0, label(times)[0] ?? '') ? 0 : 1
  const labels = label(times.slice(skipped))
  return times.map((time, i) => {
    const text = labels[i - skipped] ?? ''
    return fits(time, text) ? text : ''
  })
}

// A threshold is on the graph unless it would press the lines into less than a hundredth of its height.
const leastShare = 0.01

/** rangeOf is what the axis of values spans: the lines, zero if it is near, and the thresholds. */
export function rangeOf(extent: [number, number] | undefined, limits: number[]): [number, number] {
  const near = [...limits].sort((a, b) => Math.abs(a - (extent?.[0] ?? 0)) - Math.abs(b - (extent?.[0] ?? 0)))
  let [low, high] = extent ?? [near[0] ?? 0, near[0] ?? 0]
  if (high - low <= Math.abs(high) * 1e-13) low = high // Rounding errors must not look like a change.
  const lines = high - low
  for (const v of near) {
    const [l, h] = [Math.min(low, v), Math.max(high, v)]
    if (lines === 0 || lines >= (h - l) * leastShare) [low, high] = [l, h]
  }
  if (low > 0 && low <= Math.max(high - low, high === low ? Infinity : 0)) low = 0
  if (high < 0 && -high <= Math.max(high - low, high === low ? Infinity : 0)) high = 0
  if (low === high) return [low - 1, high + 1]
  const air = (high - low) * 0.05
  return [low === 0 ? 0 : low - air, high === 0 ? 0 : high + air]
}

/** logarithmic returns an axis between two powers of a base, and the place of a value on it. Values of zero or less lie at the bottom. */
export function logarithmic(lines: Line[], base: number, min = 0, max = 0): Axis & { place(value: number): number } {
  const log = (v: number) => Math.log(v) / Math.log(base)
  const [least, most] = extentOf(lines.map((line) => line.filter((v) => v !== null && v > 0))) ?? [1, 1]
  // The smallest value must stay above zeros.
  const zeros = lines.some((line) => line.some((v) => v !== null && v <= 0))
  const low = min > 0 ? log(min) : Math.floor(log(least) + (zeros ? -1e-9 : 1e-9))
  const high = max > 0 ? log(max) : Math.ceil(log(most) - 1e-9)
  return { range: [0, high > low ? high - low : 1], log: { base, low }, place: (v) => (v <= 0 ? 0 : log(v) - low) }
}

/** logTicks returns the places of about as many powers as are asked for. An axis without two of them has ticks at its ends. */
export function logTicks([, height]: Axis['range'], low: number, intervals: number): number[] {
  const [first, every] = [Math.ceil(low - 1e-9) - low, Math.ceil(height / intervals)]
  const count = Math.floor((height - first) / every + 1e-9) + 1
  return count < 2 ? [0, height] : Array.from({ length: count }, (_, i) => first + i * every)
}
