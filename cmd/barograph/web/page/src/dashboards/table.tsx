import { useMemo, useState } from 'preact/hooks'
import { Meter } from '../ui/marks'
import type { BodyProps } from './body'
import { toneOf } from './colours'
import { display, type Scale, scalesOf, shareOf } from './display'
import { type Frame, rowsOf, type Styled, sortRows } from './frames'
import type { Scope } from './interpolate'
import { at, type Json, number, objects, text } from './json'
import { Linked } from './links'

// The number of rows that are drawn at first, and added by the button below them.
const pageSize = 100

// The limits of a width that a dashboard sets, in pixels.
const narrowest = 20
const widest = 2000

interface Column {
  field: Styled
  /** The position among all fields, which identifies the column. */
  index: number
  scale: Scale
  /** How a value shows its colour. */
  cell: 'text' | 'background' | 'gauge' | undefined
  align: string
  hidden: boolean
  /** In pixels. The columns without a width share the remaining space. */
  width?: number
  minWidth?: number
}

/** widthOf returns nothing for a width that is not set, or is zero. */
function widthOf(setting: unknown): number | undefined {
  const width = number(setting) ?? 0
  return width > 0 ? Math.min(Math.max(width, narrowest), widest) : undefined
}

function columnsOf({ fields }: Frame<Styled>): Column[] {
  const scales = scalesOf(fields)
  return fields.map((field, index) => {
    const custom = (path: string) => at(field.config, `custom.${path}`)
    const type = text(custom('cellOptions.type') ?? custom('displayMode')).replace('basic', 'gauge')
    const cell = (['text', 'background', 'gauge'] as const).find((word) => type.includes(word))
    const align = field.type === 'number' ? 'number' : ''
    return {
      field,
      index,
      scale: scales[index] ?? { min: 0, max: 1 },
      cell,
      align,
      hidden: !!(custom('hidden') || custom('hideFrom.viz')),
      width: widthOf(custom('width')),
      minWidth: widthOf(custom('minWidth')),
    }
  })
}

/** The classes and the style that all cells of a column have. */
const classOf = ({ align, width }: Column) => `${align} ${width ? 'is-sized' : ''}`
const styleOf = ({ width, minWidth }: Column) => (width ? { '--width': `${width}px` } : { minWidth: minWidth && `${minWidth}px` })

const shownIn = ({ field, scale }: Column, row: number) => display(field.values[row] ?? null, field.config, scale, field.type)

export function Table({ panel, title, frames, scope }: BodyProps) {
  const [chosen, choose] = useState(number(panel.options.frameIndex) ?? 0)
  // A column is given by its name, or in an old table by its index.
  const [order, setOrder] = useState<Json[]>(objects(panel.options.sortBy))
  const [count, setCount] = useState(pageSize)
  const frame = frames[chosen] ?? frames[0] ?? { refId: '', fields: [] }
  const columns = useMemo(() => columnsOf(frame), [frame])
  const sorting = order.flatMap(({ displayName, index, desc }) => {
    const column = columns.find((c) => (displayName === undefined ? c.index === index : c.field.name === displayName))
    return column ? { field: column.field, desc: desc === true } : []
  })
  const rows = useMemo(() => sortRows(rowsOf(frame), sorting), [frame, order])
  const shown = columns.filter((c) => !c.hidden)
  const painter = columns.find((c) => c.cell === 'background' && at(c.field.config, 'custom.cellOptions.applyToRow'))
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: it must be possible to scroll with the keyboard.
    <div class="dash-table" tabIndex={0}>
      {frames.length > 1 && (
        <select aria-label={`Table of ${title}`} value={frames.indexOf(frame)} onChange={(e) => choose(Number(e.currentTarget.value))}>
          {frames.map((f, i) => (
            <option key={i} value={i}>
              {f.fields.find((field) => field.labels)?.name ?? `Query ${f.refId}, table ${i + 1}`}
            </option>
          ))}
        </select>
      )}
      <table class={shown.every((c) => c.width) ? undefined : 'wide'}>
        <thead>
          <tr>
            {shown.map((column) => {
              const { field, index } = column
              const desc = sorting[0]?.field === field ? sorting[0].desc : undefined
              const next = { displayName: field.name, desc: desc === undefined ? field.type !== 'string' : !desc }
              return (
                <th
                  key={index}
                  scope="col"
                  class={classOf(column)}
                  style={styleOf(column)}
                  aria-sort={desc === undefined ? undefined : desc ? 'descending' : 'ascending'}
                >
                  <button type="button" onClick={() => setOrder([next])}>
                    {field.name.trim() || <span class="unseen">Unnamed column</span>}
                    {desc !== undefined && <span aria-hidden="true">{desc ? '\u00a0▾' : '\u00a0▴'}</span>}
                  </button>
                </th>
              )
            })}
          </tr>
        </thead>
        <tbody>
          {rows.slice(0, count).map((row) => {
            const tone = painter && toneOf(shownIn(painter, row).colour)
            return (
              <tr key={row} class={tone && `filled ${tone}`}>
                {shown.map((column) => (
                  <Cell key={column.index} frame={frame} column={column} row={row} scope={scope} />
                ))}
              </tr>
            )
          })}
        </tbody>
      </table>
      {rows.length > count && (
        <button type="button" class="small" onClick={() => setCount(count + 5 * pageSize)}>
          Show more ({count} of {rows.length} rows)
        </button>
      )}
    </div>
  )
}

function Cell({ frame, column, row, scope }: { frame: Frame; column: Column; row: number; scope: Scope }) {
  const { field, cell, scale, width } = column
  const { text, colour, blend, threshold } = shownIn(column, row)
  const [value, tone] = [field.values[row] ?? null, blend && cell !== 'text' ? undefined : toneOf(colour)]
  const coloured = cell === 'text' ? tone : cell === 'background' && (tone || blend) && `filled ${tone ?? ''}`
  const accent = cell && blend && { '--accent-fill': blend, '--accent-back': `color-mix(in srgb, ${blend} 25%, transparent)` }
  // A text may be cut off in a column with a width.
  const title = (cell && tone && threshold) || (width && field.type !== 'number' ? text : undefined)
  return (
    <td class={`${classOf(column)} ${coloured || ''}`} style={{ ...styleOf(column), ...accent }} title={title}>
      {value === null && !text && <span class="dim">–</span>}
      {text && (
        <Linked spot={{ frame, field, row, value, text }} scope={scope}>
          {text}
        </Linked>
      )}
      {cell === 'gauge' && typeof value === 'number' && <Meter label={field.name} share={shareOf(value, scale)} tone={tone ?? 'info'} />}
    </td>
  )
}
