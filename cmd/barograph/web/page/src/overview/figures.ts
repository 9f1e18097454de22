import type { Problem } from '../cluster/problemlist'
import { count } from '../explore/amounts'
import type { Alert } from '../rules/groups'
import { rank, severityName } from '../rules/groups'
import type { Tone } from '../ui/marks'

/** Figures is the response of api/v1/status/overview. For a scoped user, they cover only its scope. */
export interface Figures {
  samplesPerSecond: number
  activeSeries?: number
  targets?: { up: number; down: number; unknown: number }
  alerts: { firing: number; pending: number; bySeverity: Record<string, number> }
  rules: { groups: number; rules: number; failing: number }
}

/** healthOf sums up the problems in a word. Those that only inform don't count. */
export function healthOf(problems: Pick<Problem, 'severity'>[]): { text: string; tone: Tone } {
  if (problems.some((p) => p.severity === 'critical')) return { text: 'Critical', tone: 'bad' }
  if (problems.some((p) => p.severity === 'warning')) return { text: 'Warning', tone: 'warn' }
  return { text: 'Healthy', tone: 'good' }
}

/** severities returns the numbers of firing alerts, the most severe first. */
export const severities = ({ bySeverity }: Figures['alerts']): [severity: string, count: number][] =>
  Object.entries(bySeverity).sort(([a], [b]) => rank(a) - rank(b) || b.length - a.length)

/** showSeverities breaks down the firing alerts. If there are more than three parts, the least severe are counted as other. */
export function showSeverities(alerts: Figures['alerts']): string {
  const named = severities(alerts).filter(([severity]) => severity)
  const allNamed = named.reduce((sum, [, n]) => sum + n, 0) === alerts.firing
  const shown = named.slice(0, allNamed && named.length === 3 ? 3 : 2)
  if (shown.length === 0) return alerts.firing > 0 ? 'without a severity' : ''
  const rest = shown.reduce((left, [, n]) => left - n, alerts.firing)
  if (rest > 0) shown.push(['other', rest])
  return shown.map(([severity, n]) => `${count(n)}\u00a0${severityName(severity)}`).join(', ')
}

/** FiringAlerts are those with the same name and severity. */
export interface FiringAlerts {
  /** How many of them are silenced, acknowledged or inhibited. */
  silent: number
  name: string
  severity: string
  count: number
  newest: Alert
}

const activeAt = (a: Alert) => Date.parse(a.activeAt ?? '') || 0

/** groupFiring groups the firing alerts, so that one noisy rule does not hide the others. The most severe come first, then the newest. */
export function groupFiring(alerts: Alert[], isSilent: (alert: Alert) => boolean = () => false): FiringAlerts[] {
  const groups = new Map<string, FiringAlerts>()
  for (const alert of alerts) {
    if (alert.state !== 'firing') continue
    const { alertname: name = '', severity = '' } = alert.labels
    const key = JSON.stringify([name, severity])
    const group = groups.get(key) ?? { name, severity, count: 0, silent: 0, newest: alert }
    group.count++
    if (isSilent(alert)) group.silent++
    if (activeAt(alert) > activeAt(group.newest)) group.newest = alert
    groups.set(key, group)
  }
  return [...groups.values()].sort((a, b) => rank(a.severity) - rank(b.severity) || activeAt(b.newest) - activeAt(a.newest))
}

/** noteOf says how many alerts a line stands for, and of how many nobody is notified. */
export function noteOf({ count: all, silent }: FiringAlerts): string {
  if (all === 1) return silent ? 'muted' : ''
  return `${count(all)} alerts${silent ? `, ${silent === all ? 'all' : count(silent)} muted` : ''}`
}

const minute = 60_000

/** longestRange is the most that the graphs show, in milliseconds. */
export const longestRange = 60 * minute

/** rangeFor returns the shortest time range that has all samples since first, so that those of a new node are more than a speck. */
export const rangeFor = (first: number, end: number): number =>
  [2 * minute, 5 * minute, 15 * minute, 30 * minute].find((range) => end - range <= first) ?? longestRange

/**
 * ownQueries returns the queries of the graphs. They select the nodes by name, if names are given, since other clusters may send their
 * own metrics here.
 */
export function ownQueries(names: string[]) {
  const hosts = names.map((name) => (name.includes(':') ? `[${name}]` : name))
  const pattern = `(${hosts.map((name) => name.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')).join('|')}):[0-9]+`
  const own = `job="barograph"${names.length > 0 ? `, instance=~${JSON.stringify(pattern)}` : ''}`
  // A minute has too few samples for a rate if they are stored only once a minute. One without any samples stays a gap.
  const rate = (series: string) => `sum(rate(${series}[1m])) or sum(irate(${series}[3m]) and count_over_time(${series}[1m]))`
  const line = (name: string, query: string) => `label_replace(${query}, "line", "${name}", "", "")`
  const queries = (match: string) => rate(`barograph_querier_queries_total{${own}, result${match}"ok"}`)
  const written = rate(`barograph_ingest_written_total{${own}, kind=~"sample|histogram"}`)
  const rejected = rate(`barograph_ingest_rejected_samples_total{${own}}`)
  const series = `barograph_head_series{${own}}`
  return {
    ingestion: `${line('Accepted', written)}\nor ${line('Rejected', rejected)}`,
    series: names.length === 1 ? series : `${line('Average', `avg(${series})`)}\nor ${line('Fullest node', `max(${series})`)}`,
    stored: `sum({__name__=~"barograph_storage_parts_bytes|barograph_wal_size_bytes", ${own}})`,
    queries: `${line('Completed', queries('='))}\nor ${line('Failed', queries('!='))}`,
  }
}
