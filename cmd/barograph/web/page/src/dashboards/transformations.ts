// Grafana's transformations, as functions from frames to frames. None changes its input. options.ts lists the options that they read.
import { nameOf } from '../chart/calculations'
import {
  type Cell,
  type Field,
  type Frame,
  fieldNamed,
  groups,
  isNamed,
  newField,
  pick,
  reduce,
  refIdOf,
  rowsOf,
  sortRows,
  timeOf,
} from './frames'
import { join, merge } from './joins'
import { at, type Json, matches, number, object, objects, own, pattern, text, texts } from './json'
import { labelOf } from './results'

type Transformation = (frames: Frame[], options: Json) => Frame[]

/** each makes a transformation that replaces the fields of every frame. */
const each =
  (change: (frame: Frame, options: Json) => Field[]): Transformation =>
  (frames, options) =>
    frames.map((frame) => ({ ...frame, fields: change(frame, options) })).filter((frame) => frame.fields.length)

const typeOf = (values: Cell[]) => (values.some((v) => typeof v === 'string') ? 'string' : 'number')

function organize({ fields }: Frame, options: Json): Field[] {
  const checked = (key: string) => Object.entries(object(options[key])).flatMap(([name, on]) => (on ? name : []))
  const [included, excluded] = [checked('includeByName'), checked('excludeByName')]
  const place = (f: Field) => number(own(options.indexByName, f.name)) ?? Number.MAX_SAFE_INTEGER
  return fields
    .filter((f) => !excluded.some((name) => isNamed(f, name)) && (!included.length || included.some((name) => isNamed(f, name))))
    .sort((a, b) => place(a) - place(b))
    .map((f) => ({ ...f, name: text(own(options.renameByName, f.name)) || f.name }))
}

function filterFieldsByName({ fields }: Frame, { include, exclude }: Json): Field[] {
  const listed = (filter: unknown, field: Field) => {
    const [names, regex] = [texts(at(filter, 'names')), text(at(filter, 'pattern'))]
    if (!names.length && !regex) return undefined
    return names.some((name) => isNamed(field, name)) || (!!regex && matches(regex, field.name))
  }
  return fields.filter((f) => listed(include, f) !== false && !listed(exclude, f))
}

function renameByRegex({ fields }: Frame, { regex, renamePattern }: Json): Field[] {
  const source = text(regex)
  const compiled = source.startsWith('/') ? pattern(source) : new RegExp(source)
  const all = /^\/.*\/\w*g\w*$/s.test(source) ? new RegExp(compiled, `${compiled.flags}g`) : compiled
  return fields.map((f) => (source ? { ...f, name: f.name.replace(all, text(renamePattern)) } : f))
}

function labelsToFields(frame: Frame, { keepLabels, valueLabel }: Json): Field[] {
  const kept = texts(keepLabels)
  const added = new Map<string, Field>()
  const fields = frame.fields.map((field) => {
    if (!field.labels) return field
    for (const [name, value] of Object.entries(field.labels)) {
      if (name === valueLabel || (kept.length && !kept.includes(name))) continue
      added.set(name, newField(name, 'string', field.refId, new Array<Cell>(field.values.length).fill(value)))
    }
    return newField(labelOf(field.labels, text(valueLabel)) || field.id, field.type, field.refId, field.values)
  })
  return [...fields, ...added.values()]
}

function groupBy(frame: Frame, options: Json): Field[] {
  const asked = (f: Field) => object(own(options.fields, f.name) ?? own(options.fields, f.id))
  const keys = frame.fields.filter((f) => asked(f).operation === 'groupby')
  if (!Object.values(object(options.fields)).some((f) => at(f, 'operation') === 'groupby')) return frame.fields
  if (!keys.length) return []
  const rows = [...groups(keys, rowsOf(frame)).values()]
  const aggregated = frame.fields.flatMap((field) => {
    // A field that is grouped by can only be counted.
    const ids = texts(asked(field).aggregations).filter(
      (id) => asked(field).operation === 'aggregate' || (keys.includes(field) && id === 'count'),
    )
    return ids.map((id) => {
      const values = rows.map((group) => reduce(pick(field, group).values, id))
      const isTime = field.type === 'time' && /^(first|last|min|max)/.test(id)
      return newField(`${field.name} (${id})`, isTime ? 'time' : typeOf(values), field.refId, values)
    })
  })
  const firsts = rows.map(([first]) => first)
  return [...keys.map((f) => pick(f, firsts)), ...aggregated]
}

function sortBy(frame: Frame, { sort }: Json): Field[] {
  const [{ field: name, desc } = {}] = objects(sort)
  const field = fieldNamed(frame, text(name))
  const rows = sortRows(rowsOf(frame), field ? [{ field, desc: desc === true }] : [])
  return frame.fields.map((f) => pick(f, rows))
}

const operators = new Map<string, (a: number, b: number) => number>([
  ['+', (a, b) => a + b],
  ['-', (a, b) => a - b],
  ['*', (a, b) => a * b],
  ['/', (a, b) => a / b],
])

/** operand reads a field or a number, in the notation before Grafana 11.3 or after it. */
function operand(frame: Frame, saved: unknown): { name: string; cell(row: number): Cell } | undefined {
  const name = text(saved) || text(at(saved, 'fixed')) || text(at(saved, 'matcher.options'))
  const [field, fixed] = [fieldNamed(frame, name), number(name)]
  if (field) return { name, cell: (row) => field.values[row] ?? null }
  return fixed === undefined ? undefined : { name, cell: () => fixed }
}

/** formula returns the default name of a calculated field, and its value in a row. It returns nothing if an operand is missing. */
function formula(frame: Frame, options: Json): [name: string, cell: (row: number) => Cell] | undefined {
  if (options.mode === 'binary') {
    const [left, right] = [operand(frame, at(options, 'binary.left')), operand(frame, at(options, 'binary.right'))]
    const sign = text(at(options, 'binary.operator')) || '+'
    const apply = operators.get(sign)
    if (!left || !right || !apply) return undefined
    const cell = (a: Cell, b: Cell) => (a === null || b === null ? null : apply(Number(a), Number(b)))
    return [`${left.name} ${sign} ${right.name}`, (row) => cell(left.cell(row), right.cell(row))]
  }
  if ((options.mode ?? 'reduceRow') !== 'reduceRow') return undefined
  const [id, names] = [text(at(options, 'reduce.reducer')) || 'sum', texts(at(options, 'reduce.include'))]
  const inputs = frame.fields.filter((f) => (names.length ? names.some((name) => isNamed(f, name)) : f.type === 'number'))
  const cells = (row: number) => inputs.map((f) => f.values[row] ?? null)
  return [nameOf(id), (row) => reduce(cells(row), id)]
}

function calculate(frame: Frame, options: Json): Field[] {
  const [name, cell] = formula(frame, options) ?? []
  // Without an operand, the other one must not pass for the result.
  if (!name || !cell) return options.mode === 'binary' && options.replaceFields ? [] : frame.fields
  const field = newField(text(options.alias) || name, 'number', frame.refId, rowsOf(frame).map(cell))
  if (!options.replaceFields) return [...frame.fields, field]
  const time = timeOf(frame)
  return time && options.timeSeries !== false ? [time, field] : [field]
}

const calculateField: Transformation = (frames, options) =>
  each(calculate)(options.timeSeries !== false && frames.every(timeOf) ? join(frames) : frames, options)

/** reduceAll turns each field into a row, or with the mode reduceFields, into a single value. */
const reduceAll: Transformation = (frames, options) => {
  const ids = options.reducers === undefined ? ['max'] : texts(options.reducers)
  const reduced = (frame: Frame) => frame.fields.filter((f) => f.type !== 'time')
  if (!ids.length) return frames
  if (options.mode === 'reduceFields') {
    const name = (f: Field, id: string) => (ids.length > 1 ? `${f.name} ${nameOf(id)}` : f.name)
    const single = (f: Field) => ids.map((id) => ({ ...f, name: name(f, id), values: [reduce(f.values, id)] }))
    return each((frame) => reduced(frame).flatMap(single))(frames, options)
  }
  const all = frames.flatMap(reduced)
  const refId = refIdOf('reduce', frames)
  const column = (name: string, cell: (f: Field) => Cell) => {
    const values = all.map(cell)
    return newField(name, typeOf(values), refId, values)
  }
  const labels = options.labelsToFields ? [...new Set(all.flatMap((f) => Object.keys(f.labels ?? {})))] : []
  const fields = [
    column('Field', (f) => f.name),
    ...labels.map((name) => column(name, (f) => labelOf(f.labels, name))),
    ...ids.map((id) => column(nameOf(id), (f) => reduce(f.values, id))),
  ]
  return all.length ? [{ refId, fields }] : []
}

const joinByField: Transformation = (frames, { byField, mode }) => join(frames, text(byField), text(mode) || 'outer')

const transformations = new Map<string, Transformation>(
  Object.entries({
    calculateField,
    filterFieldsByName: each(filterFieldsByName),
    groupBy: each(groupBy),
    joinByField,
    labelsToFields: (frames, options) => (options.mode === 'rows' ? frames : each(labelsToFields)(frames, options)),
    merge,
    organize: each(organize),
    reduce: reduceAll,
    renameByRegex: each(renameByRegex),
    seriesToColumns: joinByField,
    sortBy: each(sortBy),
  } satisfies Record<string, Transformation>),
)

/**
 * transform applies a panel's transformations in order, and skips those that it does not know. It throws if a table grows too large.
 * refIds are those of all queries, since one without results has no frame, but still leaves an inner join without rows.
 */
export function transform(input: Frame[], steps: Json[], warnings: string[] = [], refIds: string[] = []): Frame[] {
  let empty = refIds.filter((refId) => !input.some((f) => f.refId === refId))
  return steps.reduce((frames: Frame[], step) => {
    const apply = transformations.get(text(step.id))
    const only = text(at(step, 'filter.options'))
    const applies = (refId: string) => !only || refId === only || (only.startsWith('/') && matches(only, refId))
    const chosen = frames.filter((f) => applies(f.refId))
    if (!apply || !chosen.length) return frames
    const unmatched = apply === joinByField && at(step, 'options.mode') === 'inner' && empty.some(applies)
    const changed = unmatched ? [] : apply(chosen, object(step.options))
    if (!unmatched && (apply === joinByField || apply === merge)) empty = empty.filter((refId) => !applies(refId))
    warnings.push(...changed.flatMap((f) => f.warning ?? []))
    return frames.flatMap((f) => (f === chosen[0] ? changed : chosen.includes(f) ? [] : f))
  }, input)
}
