import type { Listed } from '../app/narrow'
import { showSpan } from '../app/time'
import { type Labels, searchable, showLabels } from '../app/words'

/** Group of rules, as the API has it. Durations are in seconds. */
export interface Group {
  name: string
  file: string
  rules: Rule[]
  interval: number
  evaluationTime: number
  lastEvaluation: string
  node?: string
  /** The scoped user whose group it is. Shared groups have none. */
  owner?: string
  /** Set if the group is evaluated over all regions. */
  global?: boolean
  partialResponse?: boolean
  /** Set if the user sees only its own alerts of a shared group, without their expressions and values. */
  central?: boolean
}

export interface Rule {
  type: 'alerting' | 'recording'
  name: string
  query: string
  labels: Labels
  health: 'ok' | 'err' | 'unknown'
  lastError?: string
  warning?: string
  evaluationTime: number
  lastEvaluation: string
  // Of alerting rules.
  state?: 'inactive' | 'pending' | 'firing' | 'unknown'
  duration?: number
  keepFiringFor?: number
  annotations?: Labels
  alerts?: Alert[] | null
  /** Set if a template has failed for one of the alerts. That does not affect health. */
  templateError?: string
}

export interface Alert {
  labels: Labels
  annotations: Labels
  state: 'pending' | 'firing'
  activeAt?: string
  /** Set while only keep_firing_for keeps it firing. */
  keepFiringSince?: string
  /** The labels that Alertmanager gets for a firing alert. */
  sentLabels?: Labels
  /** Identifies the alert in a link to its graph. */
  linkId?: string
  value: string
}

/** failureOf returns why a rule counts as failing, if it does. */
export const failureOf = (rule: Rule): string | undefined => rule.lastError || rule.templateError

const healthOf = (rule: Rule): Rule['health'] => (rule.templateError ? 'err' : rule.health)

/** AlertRow is an alert, or an alerting rule that has none or can't be evaluated. */
export interface AlertRow extends Listed {
  key: string
  state: 'firing' | 'err' | 'pending' | 'unknown' | 'inactive'
  name: string
  rule: Rule
  group: Group
  severity?: string
  /** Without the name, the severity, and those that all alerts have. */
  labels: [string, string][]
  alert?: Alert
  /** When the alert began, in milliseconds. */
  since: number
}

const order = ['firing', 'err', 'pending', 'unknown', 'inactive']

/** rank of an alert by its severity. Nobody agrees on the names: those that are known to be urgent come first, and those that only inform last. */
export function rank(severity = ''): number {
  if (/^(critical|crit|page|emergency|disaster|fatal|high|error)$/i.test(severity)) return 0
  return /^(none|info|information|informational|low|debug|notice)$/i.test(severity) ? 2 : 1
}

/** severityName follows a count. A watchdog has the severity none, and "1 none" would be puzzling. */
export const severityName = (severity: string): string => (severity === 'none' ? 'with severity none' : severity)

/** alertRows lists what fires first, then rules that can't be evaluated, then the rest; of the same severity the newest first. */
export function alertRows(groups: Group[]): { rows: AlertRow[]; common: Labels } {
  const active = groups.flatMap((g) => g.rules.flatMap((r) => r.alerts ?? []))
  const common = commonLabels(active.map((a) => a.labels))
  const rows: AlertRow[] = []
  for (const g of groups) {
    g.rules.forEach((rule, i) => {
      if (rule.type !== 'alerting') return
      const key = [g.owner, g.file, g.name, i, ''].join('\n') // Keys of its alerts begin with it.
      const texts = [rule.name, rule.query, g.name, g.file, g.owner]
      for (const alert of rule.alerts ?? []) {
        const labels = Object.entries(alert.labels).filter(
          ([name]) => name !== 'alertname' && name !== 'severity' && !Object.hasOwn(common, name),
        )
        const text = searchable(
          [...texts, alert.state, showLabels(alert.labels), alert.value, ...Object.values(alert.annotations)],
          alert.labels,
        )
        rows.push({
          key: key + JSON.stringify(alert.labels),
          state: alert.state,
          name: rule.name,
          rule,
          group: g,
          severity: alert.labels.severity,
          labels,
          alert,
          since: Date.parse(alert.activeAt ?? '') || 0,
          text,
        })
      }
      const health = healthOf(rule)
      if (health !== 'err' && rule.alerts?.length) return
      const state = health === 'ok' ? 'inactive' : health
      rows.push({
        key,
        state,
        name: rule.name,
        rule,
        group: g,
        ...splitSeverity(rule.labels),
        since: 0,
        text: searchable([...texts, state, showLabels(rule.labels), failureOf(rule), ...Object.values(rule.annotations ?? {})], {
          alertname: rule.name,
          ...rule.labels,
        }),
      })
    })
  }
  const place = (r: AlertRow) => order.indexOf(r.state) * 3 + rank(r.severity)
  rows.sort((a, b) => place(a) - place(b) || b.since - a.since)
  return { rows, common }
}

/** splitSeverity separates the severity of a rule from its other labels. A template stays among those. */
export function splitSeverity(all: Labels): { severity?: string; labels: [string, string][] } {
  const severity = all.severity?.includes('{{') ? undefined : all.severity
  return { severity, labels: Object.entries(all).filter(([name]) => name !== 'severity' || !severity) }
}

/** commonLabels are those that several sets all have with the same value, except for the name and the severity of alerts. */
function commonLabels(sets: Labels[]): Labels {
  const [first, ...others] = sets
  if (!first || !others.length) return {}
  return Object.fromEntries(
    Object.entries(first).filter(([name, value]) => name !== 'alertname' && name !== 'severity' && others.every((o) => o[name] === value)),
  )
}

/** RuleRow is a rule with its group. Its state is the rule's health. */
export interface RuleRow extends Listed {
  key: string
  rule: Rule
  group: Group
}

const urgency = (rule: Rule) =>
  healthOf(rule) === 'err' ? 0 : rule.state === 'firing' ? 1 : rule.state === 'pending' ? 2 : rule.health === 'unknown' ? 3 : 4

const urgencyOfFirst = ([first]: RuleRow[]) => (first ? urgency(first.rule) : 0)

/** ruleRows lists rules group by group. Failing rules come first, then firing and pending ones, and so do the groups that have them. */
export function ruleRows(groups: Group[]): RuleRow[] {
  const lists = groups.map((group) =>
    group.rules
      .map((rule, i) => ({
        key: [group.owner, group.file, group.name, i].join('\n'),
        rule,
        group,
        state: healthOf(rule),
        text: searchable(
          [
            rule.name,
            rule.query,
            group.name,
            group.file,
            group.node,
            group.owner,
            group.global ? 'global' : '',
            failureOf(rule),
            rule.warning,
            ruleState(rule),
            settings(rule),
          ],
          rule.labels,
          { node: group.node ?? '', group: group.name, file: group.file, ...(group.owner && { owner: group.owner }) },
        ),
      }))
      .sort((a, b) => urgency(a.rule) - urgency(b.rule)),
  )
  return lists
    .filter((rows) => rows.length)
    .sort((a, b) => urgencyOfFirst(a) - urgencyOfFirst(b))
    .flat()
}

/** settings are what a rule has besides its expression: for how long that must hold, labels and annotations. */
export function settings(rule: Rule): string {
  return [
    rule.duration && `for ${showSpan(rule.duration * 1000)}`,
    rule.keepFiringFor && `keep_firing_for ${showSpan(rule.keepFiringFor * 1000)}`,
    showLabels(rule.labels),
    showLabels(rule.annotations ?? {}),
  ]
    .filter(Boolean)
    .join(' ')
}

/** ruleState is what the page says of a rule. */
export function ruleState(rule: Rule): string {
  if (healthOf(rule) === 'err') return 'failing'
  if (rule.health === 'unknown') return 'not run'
  if (rule.type !== 'alerting') return 'recording'
  return rule.state === 'firing' || rule.state === 'pending' ? rule.state : 'inactive'
}

const ranges: [string, number][] = [
  ['1h', 1],
  ['2h', 2],
  ['6h', 6],
  ['12h', 12],
  ['1d', 24],
  ['2d', 48],
]

/** allRegions makes the query page read what a global rule reads. */
export const allRegions = { 'g0.region': 'all' }

/** queryParams lead to the query page. What began at a time is seen from before that on, if it is not older than a week. */
export function queryParams(expr: string, since = 0, group?: Pick<Group, 'global'>, now = Date.now()): Record<string, string> {
  const hours = since ? (1.5 * (now - since)) / 3600e3 : 0
  return {
    'g0.expr': expr,
    'g0.tab': '0',
    'g0.range_input': ranges.find(([, h]) => h >= hours)?.[0] ?? '1w',
    ...(group?.global && allRegions),
  }
}
