// Grafana's notation for times and intervals. All times are in milliseconds.
import { readSpan, readTime } from '../app/time'
import type { Range } from '../time/times'

/** Period is a time range whose ends are known. */
export interface Period {
  from: number
  to: number
}

const [second, minute, hour, day] = [1e3, 60e3, 3600e3, 86400e3]
const lengths: Record<string, number> = { s: second, m: minute, h: hour }
const months: Record<string, number> = { M: 1, Q: 3, y: 12 }

/** inZone changes a time by the fields of its date, in UTC or the browser's time zone. The change must use the UTC methods. */
function inZone(ms: number, utc: boolean, change: (d: Date) => void): number {
  const d = new Date(utc ? ms : ms - new Date(ms).getTimezoneOffset() * minute)
  change(d)
  if (utc) return d.getTime()
  const [h, m, s] = [d.getUTCHours(), d.getUTCMinutes(), d.getUTCSeconds()]
  return new Date(d.getUTCFullYear(), d.getUTCMonth(), d.getUTCDate(), h, m, s, d.getUTCMilliseconds()).getTime()
}

function add(ms: number, count: number, unit: string, utc: boolean): number {
  const [length, size] = [lengths[unit], months[unit]]
  if (length) return ms + count * length
  return inZone(ms, utc, (d) => {
    const date = d.getUTCDate()
    if (!size) d.setUTCDate(date + count * (unit === 'w' ? 7 : 1))
    else {
      d.setUTCMonth(d.getUTCMonth() + count * size + 1, 0) // The last day of the month.
      d.setUTCDate(Math.min(date, d.getUTCDate()))
    }
  })
}

/** startOf rounds a time down. Weeks begin on Monday. */
function startOf(ms: number, unit: string, utc: boolean): number {
  return inZone(ms, utc, (d) => {
    const size = months[unit]
    d.setTime(d.getTime() - (d.getTime() % (lengths[unit] ?? day)))
    if (unit === 'w') d.setUTCDate(d.getUTCDate() - ((d.getUTCDay() + 6) % 7))
    if (size) d.setUTCMonth(d.getUTCMonth() - (d.getUTCMonth() % size), 1)
  })
}

/** readMoment reads now-6h, now-1d/d, milliseconds since 1970, 20261122T210400 or ISO 8601. The end of a range is rounded up. */
export function readMoment(typed: string, now: number, { end = false, utc = false } = {}): number | undefined {
  const text = typed.trim().replace(/ (?=\d+[a-zA-Z]|\d\d:\d\d$)/, (space, at) => (/^now|T/.test(typed.slice(0, at)) ? '+' : space))
  let ms: number | undefined
  if (/^now([+-]\d*[smhdwMQy]|\/[smhdwMQy])*$/.test(text)) {
    ms = now
    for (const [, sign, count, unit = ''] of text.matchAll(/([+/-])(\d*)(\w)/g)) {
      if (sign !== '/') ms = add(ms, Number(sign + (count || '1')), unit, utc)
      else ms = end ? add(startOf(ms, unit, utc), 1, unit, utc) - 1 : startOf(ms, unit, utc)
    }
  } else if (/^\d{8}(T\d{6})?$/.test(text)) {
    ms = readTime(text.replace(/^(....)(..)(..)/, '$1-$2-$3').replace(/T(..)(..)(..)/, ' $1:$2:$3'), true)
  } else if (/^\d+$/.test(text)) ms = Number(text) * (text.length === 10 ? 1000 : 1)
  else ms = /^\d{4}-.*T.*(Z|[+-]\d\d:\d\d)$/.test(text) ? Date.parse(text) : readTime(text, utc)
  return ms === undefined || Number.isNaN(new Date(ms).getTime()) ? undefined : ms
}

/** readPeriod returns nothing if a time is invalid, or the range is empty. */
export function readPeriod(fromText: string, toText: string, now: number, utc: boolean): Period | undefined {
  const [from, to] = [readMoment(fromText, now, { utc }), readMoment(toText, now, { utc, end: true })]
  return from !== undefined && to !== undefined && from < to ? { from, to } : undefined
}

/** writeRange returns the parameters from and to. */
export function writeRange({ range, end }: Range): { from: string; to: string } {
  if (end === undefined) return { from: `now-${writeInterval(Math.max(second, Math.round(range / second) * second))}`, to: 'now' }
  return { from: String(Math.round(end - range)), to: String(Math.round(end)) }
}

/** readInterval reads 5m, >5m or a number of seconds. */
export const readInterval = (text: string): number | undefined =>
  (/^\d{1,9}$/.test(text) ? Number(text) * second : readSpan(text.replace(/^[<>]/, ''))) || undefined

/** writeInterval uses a single unit, which both Grafana and PromQL read. */
export function writeInterval(ms: number): string {
  const [unit, size] = Object.entries({ d: day, h: hour, m: minute, s: second }).find(([, size]) => ms % size === 0) ?? ['ms', 1]
  return `${Math.round(ms / size)}${unit}`
}

const steps = [1, 2, 5, 10, 15, 20, 30, 60, 120, 300, 600, 900, 1200, 1800, 3600, 7200, 10800, 21600, 43200].map((s) => s * second)

/** roundInterval returns the shortest usual interval that divides a period into at most so many parts. */
export function roundInterval({ from, to }: Period, parts: number): number {
  const least = (to - from) / parts
  return steps.find((s) => s >= least * 0.999) ?? Math.ceil(least / day) * day
}
