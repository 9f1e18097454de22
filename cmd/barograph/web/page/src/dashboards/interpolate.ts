// Replaces $name, ${name}, ${name:format} and [[name]] with the values of variables.
import { showTime } from '../app/time'
import type { Option } from './model'

/** Value is what a variable stands for. */
export interface Value {
  /** With "All", these are all options. */
  selected: Option[]
  /** The variable allows several values, so queries use it as a regular expression. */
  regex?: boolean
  /** Set if "All" is selected. It is the file's own expression for that, or else empty. */
  all?: string
  /** What titles and text panels show, if not the selection. */
  text?: string
}

export type Scope = ReadonlyMap<string, Value>

/** Names is a scope that can only be looked up. */
export type Names = Pick<Scope, 'get'>

/** constant is a value that the user cannot choose. */
export const constant = (value: string | number): Value => ({ selected: [{ text: String(value), value: String(value) }] })

/** verbatim is a part of a URL that is already encoded. */
export const verbatim = (text: string): Value => ({ selected: [], all: text, text })

const reference = /\$(\w+)|\$\{(\w+(?:[.[][^:}]*)?)(?::([^}]*))?\}|\[\[(\w+)(?::(\w+))?\]\]/g

function substitute(template: string, scope: Names, write: (value: Value, format: string, name: string, at: number) => string): string {
  return template.replace(reference, (whole, a, b, formatB, c, formatC, at) => {
    const value = scope.get(a ?? b ?? c)
    return value ? write(value, formatB ?? formatC ?? '', a ?? b ?? c, at) : whole
  })
}

/** mentions returns the variables that a template refers to, and the formats that it asks for. */
export const mentions = (template: string): { name: string; format: string }[] =>
  Array.from(template.matchAll(reference), (m) => ({ name: m[1] ?? m[2] ?? m[4] ?? '', format: m[3] ?? m[5] ?? '' }))

export const references = (template: string): string[] => mentions(template).map((m) => m.name)

export const escapeRegex = (s: string): string => s.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')
const alternatives = (values: string[]) => (values.length > 1 ? `(${values.join('|')})` : (values[0] ?? ''))
const valuesOf = (v: Value) => v.selected.map((o) => o.value)
const textOf = (v: Value) => v.text ?? (v.all === undefined ? v.selected.map((o) => o.text).join(' + ') : 'All')

const dateParts = new Map(Object.entries({ YYYY: [0, 4], YY: [2, 4], MM: [5, 7], DD: [8, 10], HH: [11, 13], mm: [14, 16], ss: [17, 19] }))
const dateFormat = /^date(?::(iso|seconds|ms|(?:YY|MM(?!M)|DD(?!D)|HH|mm|ss|T|[^a-zA-Z[])+))?$/

function dateOf(text: string, layout = 'iso'): string {
  const ms = Number(text)
  if (layout === 'ms' || Number.isNaN(new Date(ms).getTime())) return text
  if (layout === 'iso') return new Date(ms).toISOString()
  if (layout === 'seconds') return String(Math.round(ms / 1000))
  return layout.replace(/YYYY|YY|MM|DD|HH|mm|ss/g, (part) => showTime(ms).slice(...(dateParts.get(part) ?? [])))
}

// Encoding throws on half of a surrogate pair.
const encode = (s: string) => encodeURIComponent(s.replace(/\p{Surrogate}/gu, '\uFFFD'))

const formats = new Map<string, (values: string[], several?: boolean) => string>(
  Object.entries({
    csv: (values) => values.join(','),
    raw: (values) => values.join(','),
    glob: (values) => (values.length > 1 ? `{${values.join(',')}}` : values.join()),
    regex: (values) => alternatives(values.map(escapeRegex)),
    pipe: (values) => values.join('|'),
    json: (values, several) => JSON.stringify(several ? values : values[0]),
    doublequote: (values) => values.map((s) => JSON.stringify(s)).join(','),
    singlequote: (values) => values.map((s) => `'${s.replace(/['\\]/g, '\\$&')}'`).join(','),
    percentencode: (values) => encode(values.join(',')),
  } satisfies Record<string, (values: string[], several?: boolean) => string>),
)

export const isFormat = (format: string): boolean =>
  ['', 'text', 'queryparam'].includes(format) || formats.has(format) || dateFormat.test(format)

/** formatted treats an unknown format as csv. The panel's note names it. */
function formatted(v: Value, format: string, name: string): string {
  const values = valuesOf(v)
  if (format === 'text') return textOf(v)
  if (format === 'queryparam') return (v.all === undefined ? values : ['$__all']).map((s) => `var-${name}=${encode(s)}`).join('&')
  if (v.all) return v.all
  const date = dateFormat.exec(format)
  return date ? dateOf(values.join(), date[1]) : (formats.get(format)?.(values, v.regex) ?? values.join(','))
}

/** inText fills in a title or a legend. */
export const inText = (template: string, scope: Names): string =>
  substitute(template, scope, (v, format, name) => formatted(v, format || 'text', name))

/** inOption fills in an option of a transformation. */
export const inOption = (template: string, scope: Scope): string =>
  substitute(template, scope, (v, format, name) => formatted(v, format || 'glob', name))

/** inRegex fills in a regular expression. */
export const inRegex = (template: string, scope: Scope): string =>
  substitute(template, scope, (v, format, name) => formatted(v, format || 'regex', name))

/** inURL fills in a link. Values are encoded, except for one at the very start, which is itself an address. A host keeps its port. */
export const inURL = (template: string, scope: Names): string =>
  substitute(template, scope, (v, format, name, at) => {
    if (format === 'text') return encode(textOf(v))
    if (!format && /^\w+:\/\/[^/?#]*$/.test(template.slice(0, at)))
      return formatted(v, 'percentencode', name).replace(/%(3A|5B|5D)/g, decodeURIComponent)
    // A parameter such as var-job=$job selects the same values in the dashboard that the link leads to.
    const [, parameter] = /[?&](var-\w+=)$/.exec(template.slice(Math.max(0, at - 100), at)) ?? []
    if (parameter && !format) return (v.all === undefined ? valuesOf(v) : ['$__all']).map(encode).join(`&${parameter}`)
    return formatted(v, format || (at ? 'percentencode' : 'raw'), name)
  })

// A comment, a string with the operator before it, or anything else.
const token = /#.*|(?:(=~|!~|!=|=)\s*)?("(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|`[^`]*`)|[^#"'`=!]+|[\s\S]/g

/**
 * inQuery fills in PromQL. A value within a string never ends that string. Outside strings, as in rate(x[$window]) or by ($label), the
 * dashboard's author wants the value to be PromQL, and it is inserted as it is.
 */
export function inQuery(template: string, scope: Scope): string {
  return template.replace(token, (whole, operator?: string, literal?: string) => {
    if (whole.startsWith('#')) return whole
    if (!literal) return substitute(whole, scope, formatted)
    if (!references(literal).some((name) => scope.has(name))) return whole
    // A raw string cannot contain every value, so it becomes an ordinary one.
    const raw = literal.startsWith('`')
    const quote = literal.startsWith("'") ? "'" : '"'
    const quoted = (s: string) => s.replace(/["'\\\n]/g, (c) => (c === '\n' ? '\\n' : c === quote || c === '\\' ? `\\${c}` : c))
    const body = substitute(raw ? quoted(literal.slice(1, -1)) : literal.slice(1, -1), scope, (v, format, name) => {
      if (format ? format !== 'regex' : v.all) {
        // The author has asked for the value without escaping, so its escape sequences are kept.
        return formatted(v, format, name).replace(/\\.|["'\\\n]/g, (s) => (s.length === 2 && !raw ? s : quoted(s)))
      }
      const exact = (operator === '=' || operator === '!=') && v.selected.length === 1
      return quoted(formatted(v, format || (v.regex && !exact ? 'regex' : 'raw'), name))
    })
    return whole.slice(0, -literal.length) + quote + body + quote
  })
}
