import type { Labels } from '../app/words'

/** Matcher is one of API v2. */
export interface Matcher {
  name: string
  value: string
  isRegex: boolean
  isEqual: boolean
}

export function showMatcher({ name, value, isRegex, isEqual }: Matcher): string {
  const operator = isRegex ? (isEqual ? '=~' : '!~') : isEqual ? '=' : '!='
  return (/^[a-zA-Z_][\w.:]*$/.test(name) ? name : JSON.stringify(name)) + operator + JSON.stringify(value)
}

export const showMatchers = (all: Matcher[]): string => all.map(showMatcher).join(', ')

export const equalities = (labels: Labels): Matcher[] =>
  Object.entries(labels).map(([name, value]) => ({ name, value, isRegex: false, isEqual: true }))

/** unquote keeps a backslash that is no escape in JSON, since people type regular expressions such as "a\.b". */
function unquote(text: string): string {
  if (!text.startsWith('"')) return text
  return text.slice(1, -1).replace(/\\(?:["\\nrtbf]|u[0-9a-f]{4})/g, (sequence) => JSON.parse(`"${sequence}"`))
}

/** readMatchers reads matchers that are separated by commas or spaces. Braces and quotes are optional. It returns a text if it can't. */
export function readMatchers(text: string): Matcher[] | string {
  const next = /^("(?:[^"\\]|\\.)*"|[^\s"=!~,{}]+)\s*(=~|!~|!=|=)\s*("(?:[^"\\]|\\.)*"|[^\s",]+)(?:[\s,]+|$)/s
  const all: Matcher[] = []
  for (let rest = text.replace(/^\s*\{(.*)\}\s*$/s, '$1').trim(); rest;) {
    const [whole, name, operator, value] = next.exec(rest) ?? []
    if (!whole || !name || !operator || !value) return `${rest.slice(0, 40)} is not a matcher such as job="api" or instance=~"web-.*".`
    all.push({ name: unquote(name), value: unquote(value), isRegex: operator.endsWith('~'), isEqual: operator.startsWith('=') })
    rest = rest.slice(whole.length)
  }
  return all
}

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
