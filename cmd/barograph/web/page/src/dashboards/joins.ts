// The transformations that combine several frames into one.
import { type Cell, checkRows, type Field, type Frame, fieldNamed, groups, pick, refIdOf, rowsOf, sortRows, timeOf } from './frames'

// Rows that agree in their common fields are compared in pairs. This limits the time that takes.
const maxComparisons = 20e6

/** idOf is what merge knows a field by. The values of time series share a column, whatever their legends say. */
const idOf = (f: Field) => (f.labels ? f.id : f.name)

/** merge unites the rows that agree in the fields that all frames have, unless another field contradicts that. */
export function merge(frames: Frame[]): Frame[] {
  const all = frames.flatMap((frame) => frame.fields)
  const ids = [...new Set(all.map(idOf))]
  const common = ids.filter((id) => frames.every((frame) => frame.fields.some((f) => idOf(f) === id)))
  if (frames.length < 2 || !common.length) return frames
  const rows: Cell[][] = []
  const byKey = new Map<string, Cell[][]>()
  let comparisons = 0
  for (const frame of frames) {
    const own = frame.fields.map((f) => ({ values: f.values, column: ids.indexOf(idOf(f)) }))
    const keyFields = common.flatMap((id) => frame.fields.find((f) => idOf(f) === id) ?? [])
    for (const [key, group] of groups(keyFields, rowsOf(frame))) {
      const earlier = byKey.get(key) ?? []
      const added: Cell[][] = []
      comparisons += earlier.length * group.length
      if (comparisons > maxComparisons) throw new Error('The queries have too few labels in common to merge this many rows.')
      for (const i of group) {
        const fits = (row: Cell[]) =>
          own.every(({ values, column }) => row[column] === null || values[i] === null || Object.is(row[column], values[i]))
        const targets = earlier.filter(fits)
        if (!targets.length) {
          targets.push(ids.map(() => null))
          added.push(...targets)
        }
        for (const row of targets) for (const { values, column } of own) row[column] = values[i] ?? row[column] ?? null
      }
      byKey.set(key, earlier.concat(added))
      for (const row of added) checkRows(rows.push(row))
    }
  }
  const fields = ids.flatMap((id, column) => {
    const first = all.find((f) => idOf(f) === id)
    // A column that holds several time series is not named after the first of them.
    const mixed = all.some((f) => idOf(f) === id && f.name !== first?.name)
    return first ? { ...first, ...(mixed && { name: id, labels: undefined }), values: rows.map((row) => row[column] ?? null) } : []
  })
  return [{ refId: refIdOf('merge', frames), fields }]
}

/** numbered tells fields of the same name apart: Time 1, Time 2. */
function numbered(fields: Field[]): Field[] {
  const [total, seen] = [new Map<string, number>(), new Map<string, number>()]
  const count = (counts: Map<string, number>, name: string) => counts.set(name, (counts.get(name) ?? 0) + 1).get(name)
  for (const f of fields) count(total, f.name)
  return fields.map((f) => (total.get(f.name) === 1 ? f : { ...f, name: `${f.name} ${count(seen, f.name)}` }))
}

/**
 * join puts frames side by side, matching their rows by a field, or else by time. It drops frames that lack the field. The mode outer
 * has one row for each value; outerTabular and inner have one for each combination of matching rows.
 */
export function join(frames: Frame[], by = '', mode = 'outer'): Frame[] {
  const sides = frames.flatMap((frame) => {
    const key = by ? fieldNamed(frame, by) : timeOf(frame)
    return key ? { frame, key, rows: groups([key], rowsOf(frame)) } : []
  })
  const [first] = sides
  if (frames.length < 2 || !first) return frames
  const keys = new Map<string, Cell>()
  for (const { key, rows } of sides) for (const [text, [row = 0]] of rows) keys.set(text, key.values[row] ?? null)
  const key: Field = { ...first.key, values: [] }
  // For each row of the result, the row of each side.
  const matched: (number | undefined)[][] = []
  for (const [text, value] of keys) {
    const matches = sides.map(({ rows }) => {
      const own = rows.get(text)
      return !own ? (mode === 'inner' ? [] : [undefined]) : mode === 'outer' ? own.slice(-1) : own
    })
    const count = matches.reduce((product, own) => product * own.length, 1)
    checkRows(matched.length + count)
    if (!count) continue
    const combinations =
      count === 1
        ? [matches.flat()]
        : matches.reduce((all: typeof matched, own) => all.flatMap((rows) => own.map((row) => [...rows, row])), [[]])
    for (const rows of combinations) {
      matched.push(rows)
      key.values.push(value)
    }
  }
  const order = sortRows([...matched.keys()], key.type === 'string' ? [] : [{ field: key, desc: false }])
  const others = sides.flatMap((side, s) => {
    const rows = order.map((row) => matched[row]?.[s])
    return side.frame.fields.filter((f) => f !== side.key).map((f) => pick(f, rows))
  })
  const repeats = mode === 'outer' && sides.some((side) => side.rows.size < side.key.values.length)
  const lost = sides.length < frames.length ? `the results without ${key.name}` : repeats && `all but the last row for each ${key.name}`
  const refId = refIdOf('joinByField', frames)
  return [{ refId, fields: numbered([pick(key, order), ...others]), warning: lost ? `The join has dropped ${lost}.` : undefined }]
}
