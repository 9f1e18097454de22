import { utc } from './settings'

const two = (n: number) => String(n).padStart(2, '0')

/** parts of a time, in the chosen time zone. */
function parts(ms: number): [number, number, number, number, number, number] {
  const d = new Date(ms)
  return utc.get()
    ? [d.getUTCFullYear(), d.getUTCMonth() + 1, d.getUTCDate(), d.getUTCHours(), d.getUTCMinutes(), d.getUTCSeconds()]
    : [d.getFullYear(), d.getMonth() + 1, d.getDate(), d.getHours(), d.getMinutes(), d.getSeconds()]
}

/** showTime is as 2026-11-22 21:04:05, of 24 hours. Draw again when the setting utc changes. */
export function showTime(ms: number): string {
  const [y, mo, d, h, mi, s] = parts(ms)
  return `${y}-${two(mo)}-${two(d)} ${two(h)}:${two(mi)}:${two(s)}`
}

/** readTime reads what showTime writes, or what begins like it, and what Prometheus' links have, which is in UTC. */
export function readTime(text: string, inUTC = utc.get()): number | undefined {
  const m = /^\s*(\d{4})-(\d\d?)-(\d\d?)(?:[ T](\d\d?):(\d\d)(?::(\d\d)(?:\.\d+)?)?)?\s*(Z?)\s*$/.exec(text)
  if (!m) return undefined
  const [y, mo, d, h, mi, s] = m.slice(1, 7).map((n) => Number(n ?? 0)) as [number, number, number, number, number, number]
  const ms = inUTC || m[7] ? Date.UTC(y, mo - 1, d, h, mi, s) : new Date(y, mo - 1, d, h, mi, s).getTime()
  const daysInMonth = new Date(Date.UTC(y, mo, 0)).getUTCDate()
  return y < 100 || mo < 1 || mo > 12 || d < 1 || d > daysInMonth || h > 23 || mi > 59 || s > 59 ? undefined : ms
}

const units: [string, number][] = [
  ['w', 604800e3],
  ['d', 86400e3],
  ['h', 3600e3],
  ['m', 60e3],
  ['s', 1e3],
  ['ms', 1],
]

/** showSpan writes milliseconds as Prometheus does: 1h30m. With most only so many units are written, the largest. */
export function showSpan(ms: number, most = 9): string {
  if (ms < 0) return '-' + showSpan(-ms, most)
  let left = Math.round(ms)
  let text = ''
  for (const [name, size] of units) {
    if (name === 'w' && left % size !== 0) continue // 10d is easier to read than 1w3d.
    const n = Math.floor(left / size)
    if (n > 0 && most-- > 0) text += n + name
    left -= n * size
  }
  return text || '0s'
}

/** readSpan reads a duration of PromQL, as milliseconds. */
export function readSpan(text: string): number | undefined {
  const m = /^\s*(?:(\d+)y)?(?:(\d+)w)?(?:(\d+)d)?(?:(\d+)h)?(?:(\d+)m)?(?:(\d+)s)?(?:(\d+)ms)?\s*$/.exec(text)
  if (!m || !/\d/.test(text)) return undefined
  return [31536e6, 604800e3, 86400e3, 3600e3, 60e3, 1e3, 1].reduce((sum, size, i) => sum + Number(m[i + 1] ?? 0) * size, 0)
}

/** ago is how long a time is past, to the second: "5m 3s ago". */
export function ago(ms: number, now = Date.now()): string {
  const span = Math.max(0, Math.round((now - ms) / 1000) * 1000)
  return span === 0 ? 'just now' : showSpan(span, 2) + ' ago'
}
