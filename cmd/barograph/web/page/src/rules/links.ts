import { hrefTo } from '../app/place'
import type { Labels } from '../app/words'
import type { Group, Rule } from './groups'

// Alertmanager's page can't parse a filter with such a label name, quoted or not.
const unparsable = /[{}!=~,\\"'`\s\u0085]/

/** silenceURL leads to Alertmanager's form for a silence that matches these labels. Its page reads the values as JSON strings. */
export function silenceURL(alertmanager: string, labels: Labels): string {
  const matchers = Object.entries(labels)
    .filter(([name]) => !unparsable.test(name))
    .map(([name, value]) => `${name}=${JSON.stringify(value)}`)
  return `${alertmanager}/#/silences/new?filter=${encodeURIComponent(`{${matchers.join(',')}}`)}`
}

const namesakes = new WeakMap<Rule, number>()

/** ruleIndex returns how many alerting rules of the same name precede a rule. Each group is counted once, since it may be large. */
function ruleIndex(group: Group, rule: Rule): number {
  if (!namesakes.has(rule)) {
    const seen = new Map<string, number>()
    for (const r of group.rules.filter((r) => r.type === 'alerting')) {
      const n = seen.get(r.name) ?? 0
      namesakes.set(r, n)
      seen.set(r.name, n + 1)
    }
  }
  return namesakes.get(rule) ?? 0
}

/** backtestParams are the parameters that name an alerting rule on the page Backtest. */
export function backtestParams(group: Group, rule: Rule): URLSearchParams {
  const params = new URLSearchParams({ file: group.file, rule_group: group.name, rule_name: rule.name })
  const index = ruleIndex(group, rule)
  if (index > 0) params.set('rule_index', String(index))
  if (group.owner) params.set('owner', group.owner)
  return params
}

/** backtestHref leads to the backtest of an alerting rule. */
export const backtestHref = (group: Group, rule: Rule): string => hrefTo('backtest', backtestParams(group, rule))

/**
 * isLink reports whether an annotation is a URL. That of a rule may be a template instead. Only one that is named like a link may have
 * spaces, which come from the value of a label.
 */
export function isLink(name: string, text: string): boolean {
  const pattern = /(url|link|runbook)$/i.test(name) ? /^https?:\/\/\S.*$/i : /^https?:\/\/\S+$/i
  return pattern.test(text) && !text.includes('{{')
}

/** runbookOf returns the URL in an annotation such as runbook or runbook_url. */
export const runbookOf = (annotations: Labels): string | undefined =>
  Object.entries(annotations).find(([name, text]) => linkName(name) === 'Runbook' && isLink(name, text))?.[1]

/** linkName is the text of the link for an annotation: Runbook for runbook_url. */
export function linkName(annotation: string): string {
  const name = (annotation.replace(/_?(url|link)$/i, '') || annotation).replaceAll('_', ' ')
  return name.charAt(0).toUpperCase() + name.slice(1)
}
