import { labelName, nameOf, quoted } from '../query/answer'

/** Ranked is one line of a ranking, as the node sends it. */
export interface Ranked {
  name: string
  value: number
}

/** Count is a number on one day. A line that is missing from a full ranking has at most the number of its last line. */
export interface Count {
  value: number
  atMost?: boolean
}

/** Compared is a line with its numbers on two days. */
export interface Compared {
  name: string
  now: Count
  before?: Count
}

/** compare joins the rankings of two days, each of which was cut off at limit lines. */
export function compare(now: Ranked[], before: Ranked[] | undefined, limit: number): Compared[] {
  if (!before) return now.map(({ name, value }) => ({ name, now: { value } }))
  const [countNow, countBefore] = [lookUp(now, limit), lookUp(before, limit)]
  const names = new Set([...now, ...before].map((r) => r.name))
  return [...names].map((name) => ({ name, now: countNow(name), before: countBefore(name) }))
}

function lookUp(ranking: Ranked[], limit: number): (name: string) => Count {
  const counts = new Map(ranking.map(({ name, value }) => [name, { value }]))
  const missing = ranking.length < limit ? { value: 0 } : { value: ranking.at(-1)?.value ?? 0, atMost: true }
  return (name) => counts.get(name) ?? missing
}

/** difference is the change since the day before. If one of the numbers is only a bound, it is the part of the change that is certain. */
export function difference({ now, before }: Compared): number {
  if (!before) return 0
  const change = now.value - before.value
  if (before.atMost) return Math.max(0, change)
  return now.atMost ? Math.min(0, change) : change
}

/** grown has first what has changed most. */
export function grown(all: Compared[]): Compared[] {
  return all.toSorted((a, b) => Math.abs(difference(b)) - Math.abs(difference(a)) || b.now.value - a.now.value)
}

/** narrowed adds a matcher to a selector, which may be empty. */
export function narrowed(selector: string, label: string, value: string, equal = true): string {
  const text = selector.trim()
  if (!text) return label === '__name__' && equal ? nameOf({ __name__: value }) : `{${labelName(label)}${equal ? '=' : '!='}${quoted(value)}}`
  const matcher = `${labelName(label)}${equal ? '=' : '!='}${quoted(value)}`
  if (!text.endsWith('}')) return `${text}{${matcher}}`
  const inside = text.slice(0, -1).trimEnd()
  return inside + (/[{,]$/.test(inside) ? '' : ', ') + matcher + '}'
}

/** dayOf is a day of UTC, as 2026-11-22, or one so many days later. */
export function dayOf(ms: number, later = 0): string {
  return new Date(ms + later * 86400e3).toISOString().slice(0, 10)
}

/** isDay reports whether a text is a date that exists, as dayOf writes it. */
export const isDay = (text: string): boolean => Date.parse(text) >= 0 && dayOf(Date.parse(text)) === text
