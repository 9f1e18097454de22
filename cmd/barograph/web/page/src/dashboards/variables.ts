// Finds the options of a dashboard's variables, and which of them are selected.
import type { Params } from '../app/api'
import type { Instant, Labels } from '../query/answer'
import { constant, inQuery, inRegex, references, type Scope, type Value } from './interpolate'
import { pattern } from './json'
import type { Option, Variable } from './model'
import { type Period, readInterval, roundInterval, writeInterval } from './times'

export const all = '$__all'
const auto = '$__auto'
export const maxOptions = 10_000

/** Choice is the state of a variable. */
export interface Choice {
  variable: Variable
  options: Option[]
  /** The selected values, as the URL has them. */
  values: string[]
  /** What is wrong with the options, or with the selection. */
  error?: string
  /** Set if the options are missing because a request has failed, for this variable or for one that it depends on. */
  failed?: boolean
}

/** isUnknown reports whether a variable would take its value from options that are missing. */
export const isUnknown = ({ failed, values, variable }: Choice): boolean =>
  !!failed && (values.length === 0 || (values[0] === all && !variable.allValue))

/** Lookup calls the API, and returns the data of the response. */
export type Lookup = (path: string, params: Params) => Promise<unknown>

export interface Environment {
  period: Period
  /** The built-in variables. */
  scope: Scope
  /** The parameters of the URL. */
  params: URLSearchParams
  /** The variable that the user has just changed. Those that depend on it lose the values that are no longer among their options. */
  changed?: string
  lookup: Lookup
}

/** seriesName writes labels as PromQL does. */
export function seriesName({ __name__: name = '', ...labels }: Labels): string {
  const pairs = Object.entries(labels).map(([key, value]) => `${key}=${JSON.stringify(value)}`)
  return pairs.length ? `${name}{${pairs.join(', ')}}` : name
}

/** parseQuery splits a variable's query into Grafana's function and its arguments. selector and label are those of label_values. */
function parseQuery(query: string): { name?: string; inner: string; selector?: string; label: string } {
  const [, name, inner = ''] = /^\s*(label_names|label_values|metrics|query_result)\s*\((.*)\)\s*$/s.exec(query) ?? []
  const [, selector, label = ''] = (name === 'label_values' && /^(?:(.*),)?\s*"?([^,"]*?)"?\s*$/s.exec(inner)) || []
  return { name, inner, selector, label }
}

async function queryTexts(query: string, scope: Scope, { period, lookup }: Environment): Promise<string[]> {
  const { name, inner, selector, label } = parseQuery(query)
  const range = { start: period.from / 1000, end: period.to / 1000, limit: maxOptions + 1 }
  const match = (selector = '') => ({ ...range, 'match[]': inQuery(selector, scope).trim() || undefined })
  switch (name) {
    case 'label_names':
      return (await lookup('api/v1/labels', match(inner))) as string[]
    case 'label_values':
      return (await lookup(`api/v1/label/${encodeURIComponent(inQuery(label, scope))}/values`, match(selector))) as string[]
    case 'metrics': {
      const selector = `{__name__=~${JSON.stringify(`.*(?:${inRegex(inner.trim(), scope)}).*`)},__name__!=""}`
      return (await lookup('api/v1/label/__name__/values', { ...range, 'match[]': selector })) as string[]
    }
    case 'query_result': {
      const data = (await lookup('api/v1/query', { query: inQuery(inner, scope), time: range.end, limit: range.limit })) as Instant
      if (data.resultType === 'vector')
        return data.result.map(({ metric, value }) => `${seriesName(metric) || '{}'} ${value?.[1]} ${(value?.[0] ?? 0) * 1000}`)
      return data.resultType === 'matrix' ? [] : [data.result[1]]
    }
    default:
      return query.trim() ? ((await lookup('api/v1/series', match(query))) as Labels[]).map(seriesName) : []
  }
}

/** extract keeps the texts that match. The groups named text and value, or else the first group, make the option. */
function extract(found: string[], regex: RegExp | undefined): Option[] {
  return found.flatMap((whole) => {
    const m = regex ? regex.exec(whole) : Object.assign([whole], { groups: undefined })
    if (!m) return []
    const value = m.groups?.value ?? m.groups?.text ?? m[1] ?? whole
    return [{ value, text: m.groups?.text ?? value }]
  })
}

/** sorted applies Grafana's orders: 1 is alphabetical, 3 numerical, 5 ignores case and 7 is natural. The next number reverses each. */
function sorted(options: Option[], order: number): Option[] {
  const plain = (a: string, b: string) => (a < b ? -1 : a > b ? 1 : 0)
  const numberIn = (s: string) => Number(/\d+/.exec(s)?.[0] ?? -1)
  const compare = [
    plain,
    (a: string, b: string) => numberIn(a) - numberIn(b),
    (a: string, b: string) => plain(a.toLowerCase(), b.toLowerCase()),
    (a: string, b: string) => a.localeCompare(b, 'en', { numeric: true }),
  ][Math.ceil(order / 2) - 1]
  return compare ? options.toSorted((a, b) => compare(a.text, b.text) * (order % 2 ? 1 : -1)) : options
}

/** listed reads "a, b\, c, Text : value". */
function listed(list: string): Option[] {
  return (list.match(/(?:\\,|[^,])+/g) ?? []).map((item) => {
    const whole = item.replaceAll('\\,', ',').trim()
    const [, text = whole, value = whole] = /^(.+?)\s+:\s+(.+)$/s.exec(whole) ?? []
    return { text, value }
  })
}

async function optionsOf(v: Variable, scope: Scope, env: Environment): Promise<Option[]> {
  switch (v.type) {
    case 'query': {
      const regex = v.regex ? pattern(inRegex(v.regex, scope)) : undefined
      return sorted(extract((await queryTexts(v.query, scope, env)) ?? [], regex), v.sort)
    }
    case 'custom':
      return listed(v.query)
    case 'interval':
      return [...(v.auto ? [{ text: 'auto', value: auto }] : []), ...listed(v.query)]
    case 'constant':
    case 'textbox':
      return constant(v.query).selected
    case 'datasource':
      return constant('Barograph').selected
    default:
      throw new Error(`variables of the type ${v.type} are not supported`)
  }
}

/** select keeps a value from the URL even if it is not an option: a link to a machine without data must not show another machine. */
function select(v: Variable, options: Option[], linked: string[], strict: boolean): string[] {
  const known = new Set(options.map((o) => o.value))
  const usable = (wanted: string[], check: boolean) => {
    const values = [...new Set(wanted.map((s) => (s.startsWith(auto) ? auto : s)))]
    const wantsAll = values.includes(all) || (values.includes('All') && !known.has('All'))
    if (wantsAll && (v.includeAll || (v.multi && values.includes(all)))) return [all]
    const kept = values.filter((s) => s !== all && (!check || known.has(s)))
    return kept.length ? kept.slice(0, v.multi ? maxOptions : 1) : undefined
  }
  const first = v.includeAll ? [all] : options.slice(0, 1).map((o) => o.value)
  if (v.type === 'constant' || v.type === 'datasource') return first
  return usable(linked, strict) ?? usable(v.saved, v.type !== 'textbox') ?? first
}

function valueFor({ variable: v, options, values }: Choice, period: Period): Value {
  const regex = v.multi || v.includeAll
  if (values[0] === all) return { regex, selected: options, all: v.allValue }
  if (values[0] === auto && v.auto)
    return constant(writeInterval(Math.max(roundInterval(period, v.auto.count), readInterval(v.auto.min) ?? 0)))
  const byValue = new Map(options.map((o) => [o.value, o]))
  return { regex, selected: values.map((value) => byValue.get(value) ?? { text: value, value }) }
}

const mentionedBy = (v: Variable) => references(`${v.query} ${v.regex}`)

/**
 * implied returns the values of a variable that go with those which the link gives to variables that depend on it. A link that only
 * names an instance thus also selects the name and the job of that machine. There are none if the link implies nothing.
 */
async function implied(v: Variable, variables: Variable[], scope: Scope, env: Environment): Promise<string[]> {
  const { label } = parseQuery(v.query)
  if (v.type !== 'query' || !label) return []
  for (const child of variables) {
    const { selector = '', label: childLabel } = parseQuery(child.query)
    const [value = all] = env.params.getAll(`var-${child.name}`)
    // A regular expression makes a value differ from the label's.
    const isLabelValue = child.type === 'query' && /^\w+$/.test(childLabel) && !child.regex && value !== all
    if (child === v || !isLabelValue || !mentionedBy(child).includes(v.name)) continue

    const metric = /^\s*[\w:]*/.exec(selector)?.[0] ?? ''
    const narrowed = { ...v, query: `label_values(${metric}{${childLabel}=${JSON.stringify(value)}}, ${label})` }
    const options = await optionsOf(narrowed, scope, env).catch(() => []) // The child then says that its value does not fit.
    if (options.length) return options.map((o) => o.value)
  }
  return []
}

/** mismatch describes a selected value that does not go with the variables that its options depend on. */
function mismatch({ variable, options, values }: Choice, parents: Choice[]): string | undefined {
  const narrowing = parents.filter((p) => p.variable.type === 'query' && !p.variable.hidden && p.values[0] !== all)
  const known = new Set([all, ...options.map((o) => o.value)])
  const stray = values.find((value) => !known.has(value))
  if (variable.type !== 'query' || stray === undefined || !narrowing.length) return undefined
  return `“${stray}” was not found for the selected ${narrowing.map((p) => p.variable.label).join(' and ')}`
}

/** resolve evaluates each variable after those that it mentions. One that fails has an error, and no options. */
export async function resolve(variables: Variable[], env: Environment): Promise<{ choices: Choice[]; scope: Scope }> {
  const scope = new Map(env.scope)
  const started = new Map<Variable, Promise<Choice>>()
  const visiting = new Set<Variable>()
  const affected = new Set([env.changed])

  async function withOptions(v: Variable, parents: Choice[]): Promise<Choice> {
    const choice: Choice = { variable: v, options: [], values: [], failed: parents.some(isUnknown) }
    if (choice.failed) return choice
    try {
      const options = await optionsOf(v, scope, env)
      if (options.length > maxOptions) choice.error = `only the first ${maxOptions} values are offered`
      choice.options = [...new Map(options.slice(0, maxOptions).map((o) => [o.value, o])).values()]
    } catch (e) {
      choice.error = (e as Error).message
      choice.failed = v.type === 'query'
    }
    return choice
  }

  async function evaluate(v: Variable): Promise<Choice> {
    const names = mentionedBy(v)
    visiting.add(v)
    const pending = variables.filter((p) => names.includes(p.name) && !visiting.has(p)).map(start)
    visiting.delete(v)
    const parents = await Promise.all(pending)
    const choice = await withOptions(v, parents)

    const strict = v.type === 'query' && v.name !== env.changed && names.some((name) => affected.has(name))
    if (strict) affected.add(v.name)
    const linked = env.params.getAll(`var-${v.name}`)
    choice.values = select(v, choice.options, linked, strict && !choice.error && !choice.failed)

    // The default gives way to the rest of the link.
    if (!linked.length && choice.values[0] !== all && choice.options.length > 1) {
      const fitting = new Set(await implied(v, variables, scope, env))
      const better = choice.options.find((o) => fitting.has(o.value))
      if (better && !choice.values.some((value) => fitting.has(value))) choice.values = [better.value]
    }
    if (!choice.failed) choice.error ??= mismatch(choice, parents)
    scope.set(v.name, valueFor(choice, env.period))
    return choice
  }
  function start(v: Variable): Promise<Choice> {
    const choice = started.get(v) ?? evaluate(v)
    started.set(v, choice)
    return choice
  }
  return { choices: await Promise.all(variables.map(start)), scope }
}

/** searchOptions returns the options that contain a text, the best match first: web-1, then web-1:9100, web-10 and db-web-1. */
export function searchOptions(options: Option[], search: string): Option[] {
  const wanted = search.toLowerCase()
  if (!wanted) return options
  const rank = ({ text }: Option) => {
    const lower = text.toLowerCase()
    const begins = lower.startsWith(wanted)
    return [text === search, lower === wanted, begins && /\W/.test(lower.charAt(wanted.length)), begins, true].indexOf(true)
  }
  return options.filter((o) => o.text.toLowerCase().includes(wanted)).sort((a, b) => rank(a) - rank(b))
}
