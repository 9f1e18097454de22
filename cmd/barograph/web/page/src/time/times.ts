import { readSpan, readTime, showSpan, showTime } from '../app/time'

// What people type as the beginning and the end of a range. Times are in milliseconds.

const day = 86400e3

/** whole leaves out parts of a second, which links do not have. */
const whole = (ms: number) => Math.floor(ms / 1000) * 1000

/** shortTime writes a time without the year if that is the present one, and without seconds if there are none. readMoment reads it. */
export function shortTime(ms: number, now: number): string {
  const text = showTime(ms).replace(/:00$/, '')
  return text.slice(0, 5) === showTime(now).slice(0, 5) && ms < now + day ? text.slice(5) : text
}

/** readMoment reads a time as people say it: 21:30, which is the last one, 2026-11-22 21:30, 11-22 21:30, 2h ago or -2h, seconds since 1970. Dates must exist. */
export function readMoment(text: string, now: number): number | undefined {
  const t = text.trim()
  const clock = /^(\d\d?):(\d\d)(?::(\d\d))?$/.exec(t)
  if (clock) {
    const today = readTime(`${showTime(now).slice(0, 10)} ${t}`)
    if (today === undefined || today <= now) return today
    return readTime(`${showTime(now - day).slice(0, 10)} ${t}`)
  }
  if (/^\d\d?-\d\d?( |$)/.test(t)) {
    const year = Number(showTime(now).slice(0, 4))
    const time = readTime(`${year}-${t}`)
    return time !== undefined && time >= now + day ? readTime(`${year - 1}-${t}`) : time
  }
  if (/^\d{9,10}(\.\d+)?$/.test(t)) return Number(t) * 1000
  const span = readAgo(t)
  return span ? whole(now - span) : readTime(t)
}

/** readAgo reads the duration in 2h ago or -2h. */
function readAgo(text: string): number | undefined {
  const ago = /^(?:-\s*(\w+)|(\w+)\s+ago)$/.exec(text.trim())
  return readSpan(ago?.[1] ?? ago?.[2] ?? '')
}

/** noSuchTime says what is wrong with a text that has the form of a date, but which readMoment has refused. */
const noSuchTime = (text: string) =>
  /^\s*(\d{4}-)?\d\d?-\d\d?([ T]\d\d?:\d\d(:\d\d)?)?\s*$/.test(text) ? `There is no such date or time as ${text.trim()}.` : undefined

/** Range is its length and its end, which is now if there is none. */
export interface Range {
  range: number
  end?: number
}

/** readRange reads both fields. The first is a length, as 1h, or the time of the beginning; the second is a time, or nothing for now. */
export function readRange(from: string, to: string, now: number): Range | string {
  const endsNow = /^\s*(now)?\s*$/i.test(to)
  const end = endsNow ? undefined : readMoment(to, now)
  if (end === undefined && !endsNow) return noSuchTime(to) ?? 'The end must be “now” or a time, such as 21:30 or 2026-11-22 21:30.'

  // From "2h ago" to "now" follows the clock, as "2h" does.
  const span = readSpan(from) ?? (endsNow ? readAgo(from) : undefined)
  if (span) return span > (end ?? now) ? 'The start must not be before 1970.' : { range: span, end }

  const start = readMoment(from, now)
  if (start === undefined)
    return noSuchTime(from) ?? 'The start must be a duration, such as 1h, or a time, such as 21:30 or 2026-11-22 21:30.'
  const until = end ?? whole(now)
  if (start >= until) return 'The start must be before the end.'
  return { range: until - start, end: until }
}

/** moved is the range by so many of its halves later. What reaches the present follows it. */
export function moved(r: Range, halves: number, now: number): Range {
  const end = (r.end ?? now) + (halves * r.range) / 2
  return { range: r.range, end: end >= now ? undefined : Math.round(end / 1000) * 1000 }
}

const sizes = [
  60e3,
  5 * 60e3,
  15 * 60e3,
  30 * 60e3,
  3600e3,
  3 * 3600e3,
  6 * 3600e3,
  12 * 3600e3,
  day,
  2 * day,
  7 * day,
  14 * day,
  28 * day,
  56 * day,
  112 * day,
  182 * day,
  365 * day,
  730 * day,
]

/** wider is the next usual length, longer or shorter. A range of the past keeps its middle. */
export function wider(r: Range, longer: boolean, now: number): Range {
  const range = (longer ? sizes.find((s) => s > r.range) : sizes.findLast((s) => s < r.range)) ?? r.range
  if (r.end === undefined) return { range }
  const end = r.end + (range - r.range) / 2
  return { range, end: end >= now ? undefined : Math.round(end / 1000) * 1000 }
}

/** since is the shortest usual range until now that a moment is in, with something of the time before. */
export function since(moment: number, now: number): Range {
  return { range: sizes.find((s) => s >= (now - moment) * 1.2) ?? Math.max(...sizes) }
}

const spanNames = [
  [day, 'day'],
  [3600e3, 'hour'],
  [60e3, 'minute'],
  [1e3, 'second'],
] as const

/** rangeName names a range: "Last 6 hours", or "11-22 09:00 to 14:00". */
export function rangeName({ range, end }: Range, now: number): string {
  if (end !== undefined) {
    const sameDay = showTime(end - range).slice(0, 10) === showTime(end).slice(0, 10)
    const to = shortTime(end, now)
    return `${shortTime(end - range, now)} to ${sameDay ? to.slice(to.indexOf(' ') + 1) : to}`
  }
  if (range === day) return 'Last 24 hours'
  const [size, name] = spanNames.find(([size]) => range % size === 0) ?? []
  if (!size || (size < day && range / size > 120)) return `Last ${showSpan(range)}`
  return range === size ? `Last ${name}` : `Last ${range / size} ${name}s`
}
