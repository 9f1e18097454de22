import { change } from '../app/api'
import { may, user } from '../app/user'
import type { Labels } from '../app/words'
import type { Matcher } from './matchers'

/** Firing is an alert of the built-in Alertmanager. Those from api/v2/history/alerts have resolved. */
export interface Firing {
  id: string
  fingerprint: string
  labels: Labels
  annotations: Labels
  generatorURL?: string
  startsAt: string
  endsAt: string
  receivers: { name: string }[]
  status: { state: 'active' | 'suppressed' | 'resolved'; silencedBy: string[]; inhibitedBy: string[]; mutedBy: string[] }
  owner?: string
  /** It is missing if another server has posted the alert. */
  rule?: string
  /** The values that external labels and relabelling have replaced; empty for a label that they added. */
  labelsBefore?: Labels
}

export interface Silence {
  id: string
  matchers: Matcher[]
  startsAt: string
  endsAt: string
  updatedAt: string
  createdBy: string
  comment: string
  annotations: Labels
  status: { state: 'active' | 'pending' | 'expired' }
  owner?: string
  /** The ID of the alert that it acknowledges. */
  alert?: string
  /** Set if the user may not change it, and sees only some of its matchers. */
  foreign?: boolean
}

/** Sent is a notification, or a failed attempt. */
export interface Sent {
  at: string
  receiver: string
  integration: string
  groupLabels: Labels
  firing: number
  resolved: number
  error?: string
}

export interface Receiver {
  name: string
  integrationNames: string[]
}

export const refreshInterval = 10_000

/** mayChange reports whether the user may post to a path of API v2 on this node. */
export const mayChange = (path: string): boolean => may(`api/v2/${path}`, 'POST') && !user.site?.standby

/** endSilence ends a silence. It fails if that has ended already, since a replacement may still mute the alerts. */
export const endSilence = (id: string): Promise<void> => change('DELETE', `api/v2/silence/${encodeURIComponent(id)}?strict=true`)

/** lastToEnd returns the silence that mutes an alert for the longest, if all of its silences are known. */
export function lastToEnd({ status }: Firing, silences: Map<string, Silence>): Silence | undefined {
  const known = status.silencedBy.flatMap((id) => silences.get(id) ?? [])
  if (known.length < status.silencedBy.length) return undefined
  return known.sort((a, b) => Date.parse(b.endsAt) - Date.parse(a.endsAt))[0]
}

export type Muting = 'firing' | 'acknowledged' | 'silenced' | 'inhibited' | 'muted' | 'resolved'

/** mutingOf says what keeps an alert from being notified. The state muted is for time intervals. */
export function mutingOf({ status }: Firing, silences: Map<string, Silence>): Muting {
  if (status.state === 'resolved') return 'resolved'
  if (status.silencedBy.length) return status.silencedBy.every((id) => silences.get(id)?.alert) ? 'acknowledged' : 'silenced'
  if (status.inhibitedBy.length) return 'inhibited'
  return status.mutedBy.length ? 'muted' : 'firing'
}

/** ruleKey identifies the alert of a rule by its owner, and by its labels before they were relabelled. */
export function ruleKey(owner: string | undefined, labels: Labels, before?: Labels): string {
  const pairs = Object.entries({ ...labels, ...before }).filter(([, value]) => value)
  return JSON.stringify([owner ?? '', pairs.sort(([a], [b]) => (a < b ? -1 : 1))])
}

/** failingOf names the receivers and integrations whose last attempt for a group of the alert has failed. */
export function failingOf({ labels, receivers }: Firing, failures: Sent[]): string[] {
  const failing = failures.filter(
    (s) => receivers.some((r) => r.name === s.receiver) && Object.entries(s.groupLabels).every(([name, value]) => labels[name] === value),
  )
  return [...new Set(failing.map((s) => `${s.receiver} ${s.integration}`))]
}

/** lastFailures returns the failed attempts that are the last ones for their group and integration. */
export function lastFailures(history: Sent[] = []): Sent[] {
  const last = new Map([...history].reverse().map((s) => [JSON.stringify([s.receiver, s.integration, s.groupLabels]), s]))
  return [...last.values()].filter((s) => s.error)
}
