import type { Labels } from '../app/words'

/** Matcher is one of API v2. */
export interface Matcher {
  name: string
  value: string
  isRegex: boolean
  isEqual: boolean
}

/** quote uses only the escapes that the node reads, which alone parses matchers. A text field would lose control characters. */
function quote(text: string): string {
  const escaped = text
    .replace(/["\\]/g, '\\$&')
    .replaceAll('\n', '\\n')
    .replace(/\p{Cc}/gu, (control) => `\\u${control.charCodeAt(0).toString(16).padStart(4, '0')}`)
  return `"${escaped}"`
}

export function showMatcher({ name, value, isRegex, isEqual }: Matcher): string {
  const operator = isRegex ? (isEqual ? '=~' : '!~') : isEqual ? '=' : '!='
  return (/^[a-zA-Z_][\w.:]*$/.test(name) ? name : quote(name)) + operator + quote(value)
}

export const showMatchers = (all: Matcher[]): string => all.map(showMatcher).join(', ')

export const equalities = (labels: Labels): Matcher[] =>
  Object.entries(labels).map(([name, value]) => ({ name, value, isRegex: false, isEqual: true }))

/** fromAlertmanagerLink returns the page and parameters for a fragment of Alertmanager's UI, to which templates link. */
export function fromAlertmanagerLink(fragment: string): [page: string, params: Record<string, string>] | undefined {
  const [, view, id, query] = /^#\/(alerts|silences)(?:\/([^?/]*))?[^?]*(?:\?(.*))?$/s.exec(fragment) ?? []
  if (!view) return undefined
  const params = new URLSearchParams(query)
  const filter = params.getAll('filter').join(', ')
  if (id === 'new') return ['silences', { matchers: filter, comment: params.get('comment') ?? '' }]
  // Templates quote the receiver as a regular expression, which is what the API takes.
  const receiver = view === 'alerts' && params.get('receiver')
  const search = id || filter
  return [view === 'alerts' ? 'notifications' : 'silences', { ...(receiver && { receiver }), ...(search && { search }) }]
}
