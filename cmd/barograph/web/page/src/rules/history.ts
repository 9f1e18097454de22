import type { Listed } from '../app/narrow'
import { type Labels, searchable } from '../app/words'

/** Report is the result of a backtest, as the API has it. Times and durations in this file are in seconds. */
export interface Report {
  start: number
  end: number
  interval: number
  queryOffset: number
  evaluations: number
  failedEvaluations: number
  downsampled: boolean
  truncated: boolean
  alerts: { labels: Labels; periods: Period[] }[]
  failures: (Span & { error: string })[]
}

export interface Span {
  start: number
  end: number
}

export interface Period extends Span {
  state: 'pending' | 'firing'
  value: string
  /** It began before the range. */
  earlier?: boolean
  /** It had not ended by the end of the range. */
  ongoing?: boolean
}

/** Lane is one alert of a backtest. */
export interface Lane {
  key: string
  /** Without the name, and without those that all of several alerts have. */
  labels: [string, string][]
  periods: Period[]
  fired: number
  firing: number
}

/** Episode is a period of firing, or a pending one that did not lead to firing. */
export interface Episode extends Listed {
  key: string
  lane: Lane
  period: Period
  /** When the condition began to hold. */
  active: number
}

const length = (s: Span) => s.end - s.start

/** covered returns the time during which at least one of the spans lasts. */
function covered(spans: Span[]): number {
  let [sum, reached] = [0, -Infinity]
  for (const { start, end } of spans.toSorted((a, b) => a.start - b.start)) {
    sum += Math.max(0, end - Math.max(start, reached))
    reached = Math.max(reached, end)
  }
  return sum
}

/** firingSpans returns the spans in which any alert fired, in order. Gaps up to the given length are closed. */
export function firingSpans({ alerts }: Pick<Report, 'alerts'>, gap: number): Span[] {
  const spans: Span[] = []
  const firing = alerts.flatMap((a) => a.periods.filter((p) => p.state === 'firing'))
  for (const { start, end } of firing.sort((a, b) => a.start - b.start)) {
    const last = spans.at(-1)
    if (last && start <= last.end + gap) last.end = Math.max(last.end, end)
    else spans.push({ start, end })
  }
  return spans
}

/** digest prepares a report for display. Alerts that fired longest come first, and so do the latest episodes of firing. */
export function digest({ alerts }: Pick<Report, 'alerts'>) {
  const common = Object.entries(alerts[0]?.labels ?? {}).filter(
    ([name, value]) => name !== 'alertname' && alerts.length > 1 && alerts.every((a) => a.labels[name] === value),
  )
  const hidden = new Set(['alertname', ...common.map(([name]) => name)])
  const episodes: Episode[] = []
  const lanes = alerts.map(({ labels, periods }, n): Lane => {
    const firing = periods.filter((p) => p.state === 'firing')
    const shown = Object.entries(labels).filter(([name]) => !hidden.has(name))
    const lane = { key: String(n), labels: shown, periods, fired: firing.length, firing: covered(firing) }
    const text = searchable([], labels)
    periods.forEach((period, i) => {
      const before = periods[i - 1]
      if (period.state === 'pending' && periods[i + 1]?.start === period.end) return
      const active = before?.end === period.start ? before.start : period.start
      episodes.push({ key: `${n} ${i} `, lane, period, active, state: period.state, text })
    })
    return lane
  })
  lanes.sort((a, b) => b.firing - a.firing || b.fired - a.fired || b.periods.length - a.periods.length)
  episodes.sort((a, b) => Number(a.state === 'pending') - Number(b.state === 'pending') || b.period.start - a.period.start)
  const fired = episodes.filter((e) => e.state === 'firing').map((e) => e.period)
  const lengths = fired.map(length).sort((a, b) => a - b)
  return {
    common,
    lanes,
    episodes,
    fired: fired.length,
    firing: covered(fired),
    longest: lengths.at(-1) ?? 0,
    median: ((lengths[(lengths.length - 1) >> 1] ?? 0) + (lengths[lengths.length >> 1] ?? 0)) / 2,
  }
}

/** The width of a timeline in the units of its drawing, and the least width of a bar. */
export const [units, thinnest] = [1000, 2]

/** bars returns an SVG path with a bar for each of some sorted spans. Bars that touch are joined, so the path stays short. */
export function bars(spans: Span[], range: Span, top: number, height: number): string {
  const x = (t: number) => ((t - range.start) / (length(range) || 1)) * units
  const joined: Span[] = []
  for (const span of spans) {
    const start = Math.min(x(span.start), units - thinnest)
    const end = Math.max(x(span.end), start + thinnest)
    const last = joined.at(-1)
    if (last && start <= last.end) last.end = end
    else joined.push({ start, end })
  }
  return joined.map((s) => `M${s.start.toFixed(1)} ${top}H${s.end.toFixed(1)}v${height}H${s.start.toFixed(1)}z`).join('')
}

const [minute, hour, day] = [60, 3600, 86400]
const tickSteps = [
  ...[1, 2, 5, 10, 15, 30].flatMap((n) => [n, n * minute]),
  ...[1, 3, 6, 12].map((n) => n * hour),
  ...[1, 2, 7, 14, 30].map((n) => n * day),
].sort((a, b) => a - b)

/** ticks returns round times in a range, at most about so many. offset gives the time zone's distance from UTC at a time. */
export function ticks(range: Span, most: number, offset: (t: number) => number): number[] {
  const least = length(range) / most
  const step = tickSteps.find((s) => s >= least) ?? Math.ceil(least / day) * day
  const all = new Set<number>()
  for (let local = Math.ceil((range.start + offset(range.start)) / step) * step; ; local += step) {
    const t = local - offset(local - offset(local))
    if (t > range.end) return [...all]
    all.add(t)
  }
}

/** nearest returns the span that is closest to a time. */
export function nearest<T extends Span>(spans: T[], t: number): T | undefined {
  const distance = (s: Span) => Math.max(s.start - t, t - s.end, 0)
  return spans.reduce<T | undefined>((best, s) => (!best || distance(s) < distance(best) ? s : best), undefined)
}
