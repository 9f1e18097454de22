import { showSpan } from '../app/time'
import type { Group, Rule } from './groups'

/** Draft has the settings of a backtest as they are typed, under the names of their parameters. */
export type Draft = Record<(typeof fields)[number], string>

const fields = ['expr', 'for', 'keep_firing_for', 'interval', 'query_offset', 'global', 'label[]'] as const
const identity = ['file', 'rule_group', 'rule_name', 'rule_index', 'owner']

/** ruleDraft returns the settings of a rule, or empty ones. Labels are lines of the form name=template. */
export function ruleDraft(group?: Group, rule?: Rule): Draft {
  const span = (seconds?: number) => (seconds ? showSpan(seconds * 1000) : '')
  return {
    expr: rule?.query ?? '',
    for: span(rule?.duration),
    keep_firing_for: span(rule?.keepFiringFor),
    interval: span(group?.interval),
    query_offset: '',
    global: String(!!group?.global),
    'label[]': Object.entries(rule?.labels ?? {})
      .map(([name, value]) => `${name}=${value}`)
      .join('\n'),
  }
}

/** readDraft returns the settings of a link, which override those of its rule. */
export function readDraft(params: URLSearchParams, base: Draft): Draft {
  const draft = { ...base }
  for (const name of fields) if (params.has(name)) draft[name] = params.getAll(name).join('\n')
  return draft
}

/** writeDraft returns the parameters of a link, with the settings that differ from those of its rule. */
export function writeDraft(link: URLSearchParams, draft: Draft, base: Draft): URLSearchParams {
  const params = new URLSearchParams(link)
  for (const name of fields) {
    params.delete(name)
    const text = draft[name].trim()
    if (text === base[name].trim()) continue
    if (name === 'label[]') for (const line of text.split(/\s*\n\s*/)) params.append(name, line)
    else if (text) params.set(name, text)
    else if (name === 'for' || name === 'keep_firing_for') params.set(name, '0s')
  }
  return params
}

/** requestOf returns those parameters of a link that the API takes as they are. */
export function requestOf(link: URLSearchParams): URLSearchParams {
  const names: string[] = [...identity, ...fields]
  return new URLSearchParams([...link].filter(([name]) => names.includes(name)))
}
