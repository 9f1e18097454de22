import { may } from '../app/user'
import type { Labels } from '../app/words'
import { Badge, type Tone } from '../ui/marks'
import { si } from '../units/units'
import { type Group, type Rule, rank } from './groups'
import { backtestHref, isLink, linkName } from './links'
import { backtestPath } from './running'
import './rules.css'

export const severityTone = (severity?: string): Tone => (['bad', 'warn', 'info'] as const)[rank(severity)] ?? 'warn'

/** severityBadge is coloured only for active alerts, so that they stand out. */
export const severityBadge = (severity: string | undefined, active: boolean) =>
  severity ? <Badge tone={active ? severityTone(severity) : undefined}>{severity}</Badge> : ''

/** stateMark shows the state of an alert or a rule, with a symbol. */
export const stateMark = (state: string, text = state) => <span class={`rules-state ${state}`}>{text}</span>

/** ruleLinks has the annotations that are URLs, such as runbook_url, and the backtest. */
export function ruleLinks(group: Group, rule: Rule, annotations: Labels = {}) {
  const links = Object.entries(annotations)
    .filter(([name, text]) => isLink(name, text))
    .map(([name, url]) => (
      <a key={name} href={url} target="_blank" rel="noreferrer" class="rules-link">
        {linkName(name)}
      </a>
    ))
  if (rule.type !== 'alerting' || group.central || !may(backtestPath, 'POST')) return links
  return [
    ...links,
    <a key="" href={backtestHref(group, rule)} class="rules-link">
      Backtest
    </a>,
  ]
}

/** nameWidth returns the width of a column that fits nine names in ten on one line. The others wrap. */
export function nameWidth(names: string[]): string {
  const usual = names.map((name) => name.length).sort((a, b) => a - b)[Math.floor(names.length * 0.9)] ?? 0
  return `min(${Math.min(Math.max(usual, 14), 36) + 1}ch, 22vw)`
}

/** showValue writes a number as short as it can be read, so that none of it is cut; the API has it in scientific notation. */
export function showValue(text: string): string {
  const n = Number(text)
  if (!Number.isFinite(n)) return text
  const short = String(Math.abs(n) >= 1000 ? Math.round(n) : Number(n.toPrecision(Math.abs(n) < 1 ? 3 : 4)))
  return short.length > 8 ? si(n, 4) : short
}
