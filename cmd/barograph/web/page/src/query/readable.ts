import { ago, showSpan, showTime } from '../app/time'
import type { Histogram } from './answer'
import { si } from '../units/units'

const day = 86400

/** readable says a value in the unit that the metric's name ends with, if that is easier to read than its digits. */
export function readable(value: string, metric = '', now = Date.now()): string {
  const v = Number(value)
  if (!Number.isFinite(v)) return ''
  if (/_timestamp_seconds$|_time_seconds$/.test(metric) && v > 1e9 && v < 1e10) return `${showTime(v * 1000)}, ${ago(v * 1000, now)}`
  if (/_bytes(_total)?$/.test(metric) && Math.abs(v) >= 1024) {
    const power = Math.min(6, Math.floor(Math.log2(Math.abs(v)) / 10))
    return `${Number((v / 1024 ** power).toPrecision(4))} ${['', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB', 'EiB'][power]}`
  }
  if (/_seconds$/.test(metric) && Math.abs(v) >= 120) return showSpan(Math.round(v) * 1000, Math.abs(v) >= day ? 2 : 3)
  return Math.abs(v) >= 1e5 || (v !== 0 && Math.abs(v) < 1e-4) ? si(v, 4) : ''
}

/** wordsOf says what a native histogram holds. Its buckets only tell that values are not above their upper ends. */
export function wordsOf(h: Histogram): string {
  const count = Number(h.count)
  if (!count) return 'no observations'
  const words = [`${si(count, 6)} observations`, `${si(Number(h.sum) / count, 4)} on average`]
  const buckets = [...(h.buckets ?? [])].sort((a, b) => Number(a[2]) - Number(b[2]))
  const below = (share: number) => {
    let seen = 0
    return buckets.find((b) => (seen += Number(b[3])) >= share * count * (1 - 1e-9))
  }
  for (const [share, name] of [[0.5, 'half'], [0.99, '99%'], [1, 'all']] as const) {
    const b = below(share)
    if (b) words.push(`${name} up to ${si(Number(b[2]), 4)}`)
  }
  return words.join(', ')
}
