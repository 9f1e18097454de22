// A panel's data is a list of frames, as in Grafana: tables whose columns are called fields. A time series is a frame with two fields.
// Responses become frames (results.ts), transformations reshape them, and overrides are applied last (fields.ts).
import { calculate, titleOf } from '../chart/calculations'
import type { Labels } from '../query/answer'
import type { Json } from './json'

/** Cell is null where there is no value. Times are in milliseconds. */
export type Cell = number | string | null

export interface Field {
  /** The name that is shown. */
  name: string
  /** The name that the field was created with, which options can still refer to after it has been renamed or numbered. */
  id: string
  type: 'time' | 'number' | 'string'
  /** The query that it comes from. */
  refId: string
  /** Only the values of a time series have labels. */
  labels?: Labels
  values: Cell[]
}

/** Styled is a field with its configuration: the panel's defaults, and the overrides that match it. */
export interface Styled extends Field {
  config: Json
}

/** Frame has fields of equal length. */
export interface Frame<F extends Field = Field> {
  refId: string
  fields: F[]
  /** What was lost when the frame was made. */
  warning?: string
}

/** The limit on the rows of a frame. */
export const maxRows = 200_000

export function checkRows(count: number) {
  if (count > maxRows) throw new Error(`The table has more than ${maxRows} rows. Select fewer series or a shorter time range.`)
}

export const newField = (name: string, type: Field['type'], refId: string, values: Cell[]): Field => ({
  name,
  id: name,
  type,
  refId,
  values,
})

/** refIdOf returns Grafana's name for the frame that a transformation makes of others. */
export const refIdOf = (transformation: string, frames: Frame[]): string =>
  [transformation, ...new Set(frames.map((f) => f.refId))].join('-')

export const rowsOf = (frame: Frame): number[] => Array.from(frame.fields[0]?.values.keys() ?? [])

export const timeOf = <F extends Field>(frame: Frame<F>): F | undefined => frame.fields.find((f) => f.type === 'time')

export const isNamed = (field: Field, name: string): boolean => field.name === name || field.id === name

export const fieldNamed = <F extends Field>(frame: Frame<F>, name: string): F | undefined =>
  frame.fields.find((f) => f.name === name) ?? frame.fields.find((f) => f.id === name)

/** pick copies some rows of a field. A row that is undefined becomes an empty cell. */
export const pick = (field: Field, rows: (number | undefined)[]): Field => ({
  ...field,
  values: rows.map((row) => (row === undefined ? null : (field.values[row] ?? null))),
})

/** groups returns the rows that have equal values in the fields, in the order of their first row. */
export function groups(fields: Field[], rows: number[]): Map<string, number[]> {
  const found = new Map<string, number[]>()
  for (const row of rows) {
    const key = JSON.stringify(fields.map((f) => String(f.values[row] ?? '')))
    const group = found.get(key)
    if (group) group.push(row)
    else found.set(key, [row])
  }
  return found
}

export const natural = new Intl.Collator('en', { numeric: true })

const isMissing = (cell: Cell | undefined) => cell === null || cell === undefined || Number.isNaN(cell)

/** sortRows orders rows by several fields. Empty cells and NaN come last in both directions. */
export function sortRows(rows: number[], by: { field: Field; desc: boolean }[]): number[] {
  return rows.toSorted((i, j) => {
    for (const { field, desc } of by) {
      const [a, b] = [field.values[i], field.values[j]]
      const missing = Number(isMissing(a)) - Number(isMissing(b))
      // Labels such as quantile are numbers, too.
      const order = (a !== '' && b !== '' && Number(a) - Number(b)) || (typeof a === 'number' ? 0 : natural.compare(String(a), String(b)))
      if (missing || order) return missing || (desc ? -order : order)
    }
    return 0
  })
}

const lists = ['allValues', 'uniqueValues']

export const canReduce = (id: string): boolean => !!titleOf(id) || lists.includes(id)

/** reduce applies one of Grafana's calculations. Text that a calculation cannot use is reduced to its last value. */
export function reduce(values: Cell[], id: string): Cell {
  const present = values.filter((v) => v !== null)
  if (lists.includes(id)) return (id === 'allValues' ? present : [...new Set(present)]).join(', ')
  if (!present.length || !canReduce(id)) return /count$/i.test(id) ? 0 : null
  const numbers = present.map(Number)
  if (typeof present[0] === 'string') {
    if (id === 'count' || id === 'distinctCount') return id === 'count' ? present.length : new Set(present).size
    if (id.startsWith('first')) return present[0]
    if (id.startsWith('last') || numbers.some(Number.isNaN)) return present.at(-1) ?? null
  }
  return calculate(id, numbers) ?? Number.NaN
}
