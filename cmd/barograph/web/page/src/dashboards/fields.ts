// Gives each field its configuration: the panel's defaults, and the overrides that match it.
import { display } from './display'
import { type Cell, type Field, type Frame, fieldNamed, isNamed, reduce, type Styled, timeOf } from './frames'
import { constant, inRegex, inText, type Names, type Scope } from './interpolate'
import { at, type Json, matches, number, object, objects, text, texts } from './json'
import type { Panel } from './model'
import { labelOf } from './results'

const comparisons = new Map<string, (a: number, b: number) => boolean>([
  ['eq', (a, b) => a === b],
  ['neq', (a, b) => a !== b],
  ['gt', (a, b) => a > b],
  ['gte', (a, b) => a >= b],
  ['lt', (a, b) => a < b],
  ['lte', (a, b) => a <= b],
])

function hasValue({ type, values }: Field, { reducer, op, value }: Json): boolean {
  if (type !== 'number') return false
  if (reducer === 'allIsNull') return values.every((v) => v === null || Number.isNaN(v))
  if (reducer === 'allIsZero') return values.includes(0) && !values.some(Boolean)
  const reduced = reduce(values, text(reducer))
  return typeof reduced === 'number' && !!comparisons.get(text(op) || 'eq')?.(reduced, number(value) ?? 0)
}

function applies(matcher: Json, field: Field, frame: Frame, scope: Scope): boolean {
  const option = text(matcher.options)
  switch (matcher.id) {
    case 'byName': {
      const name = inText(option, scope)
      return isNamed(field, name) || (!!field.labels && (name === 'Value' || name === `Value #${field.refId}`))
    }
    case 'byRegexp':
      return matches(inRegex(option, scope), field.name)
    case 'byNames':
      return texts(at(matcher, 'options.names')).some((name) => isNamed(field, name)) !== (at(matcher, 'options.mode') === 'exclude')
    case 'byFrameRefID':
      return option === field.refId || option === frame.refId
    case 'byType':
      return option === field.type
    case 'byValue':
      return hasValue(field, object(matcher.options))
    default:
      return false
  }
}

function styleField(field: Field, frame: Frame, panel: Panel, scope: Scope): Styled {
  // The panel's unit and name are meant for its numbers.
  let config = field.type === 'number' ? panel.defaults : { ...panel.defaults, unit: undefined, displayName: undefined }
  let name = field.name
  for (const override of panel.overrides) {
    // An override may refer to a field by the name that an earlier one has given it, but the style of an old table may not.
    const matcher = object(override.matcher)
    const renamed = name !== field.name && matcher.id !== 'byNames' && !matcher.original
    if (!applies(matcher, field, frame, scope) && !(renamed && applies(matcher, { ...field, name }, frame, scope))) continue
    for (const { id, value } of objects(override.properties)) {
      config = assign(config, text(id).split('.', 4), value)
      if (id === 'displayName') name = text(value)
    }
  }
  return { ...field, name: inText(text(config.displayName), withData(scope, { frame, field })) || field.name, config }
}

const assign = (to: unknown, [key = '', ...rest]: string[], value: unknown): Json => ({
  ...object(to),
  [key]: rest.length ? assign(object(to)[key], rest, value) : value,
})

export const style = (frames: Frame[], panel: Panel, scope: Scope): Frame<Styled>[] =>
  frames.map((frame) => ({ ...frame, fields: frame.fields.map((field) => styleField(field, frame, panel, scope)) }))

/** Spot is a field, or one of its values. */
export interface Spot {
  frame: Frame
  field: Field
  row?: number
  value?: Cell
  /** The value as it is shown. */
  text?: string
}

function dataVariable(name: string, { frame, field, row, value, text }: Spot): Cell | undefined {
  const cell = (f: Field | undefined) => f?.values[row ?? f.values.length - 1] ?? null
  const [, label] = /^__field\.labels(?:\.|\[["'])(.+?)(?:["']\])?$/s.exec(name) ?? []
  if (label) return labelOf(field.labels, label)
  const [, column, part] = /^(?:__cell_|__data\.fields(?:\.|\[["']?))(.+?)(?:["']?\])?(?:\.(text|numeric))?$/s.exec(name) ?? []
  if (column) {
    const other: (Field & Partial<Styled>) | undefined = fieldNamed(frame, column) ?? frame.fields[Number(column)]
    return part === 'text' && other?.config ? display(cell(other), other.config, { min: 0, max: 1 }, other.type).text : cell(other)
  }
  if (['__field.name', '__field.displayName', '__series.name'].includes(name)) return field.name
  if (['__cell', '__value', '__value.raw', '__value.numeric'].includes(name)) return value ?? cell(field)
  if (name === '__value.text') return text ?? value ?? cell(field)
  if (name === '__value.time') return cell(timeOf(frame))
  return name === '__data.refId' ? field.refId : undefined
}

/** isDataVariable reports whether withData defines a name. */
export function isDataVariable(name: string): boolean {
  const field: Field = { name: '', id: '', type: 'number', refId: '', values: [] }
  return dataVariable(name, { frame: { refId: '', fields: [field] }, field }) !== undefined
}

/** withData adds the variables that describe a value, such as __field.labels.job and __data.fields.Namespace. */
export const withData = (scope: Scope, spot: Spot): Names => ({
  get(name) {
    const value = dataVariable(name, spot)
    return value === undefined ? scope.get(name) : constant(value ?? '')
  },
})
