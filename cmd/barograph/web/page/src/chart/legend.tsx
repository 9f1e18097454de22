import { useMemo, useState } from 'preact/hooks'
import { format } from '../units/units'
import { calculate, titleOf, unitOf } from './calculations'
import { type Choice, chosen, isolate, toggle } from './choice'
import type { Styled } from './layout'
import { type NamePart, splitNames } from './names'
import { Swatch } from './tooltip'

export interface LegendOptions {
  /** The default is a list. */
  mode?: 'hidden' | 'list' | 'table'
  /** The default is the bottom, which narrow charts always use. */
  placement?: 'bottom' | 'right'
  /** Grafana's IDs, such as min, max, mean, sum and lastNotNull. Unknown ones are left out. */
  calculations?: string[]
  /** The initial order: by one of the calculations, or else by name. */
  sort?: { by?: string; down: boolean }
}

interface LegendProps extends LegendOptions {
  lines: Styled[]
  choice: Choice
  /** The choice to which a second click on a series returns. By default, that is all series. */
  initial?: Choice
  marked?: string
  onChoose(choice: Choice): void
  onMark(key?: string): void
}

/** choiceHelp explains the buttons of a legend. */
export const choiceHelp = 'Click to show only this series. Shift-click or press Space to hide it.'

/** choiceHandlers returns the attributes of a button that isolates, hides and marks a series. */
export function choiceHandlers(
  key: string,
  { choice, initial, onChoose, onMark }: Pick<LegendProps, 'choice' | 'initial' | 'onChoose' | 'onMark'>,
) {
  return {
    'aria-pressed': chosen(choice, key),
    onFocus: (e: FocusEvent) => (e.currentTarget as Element).matches(':focus-visible') && onMark(key),
    onBlur: () => onMark(),
    onClick: (e: MouseEvent) => onChoose(e.ctrlKey || e.metaKey || e.shiftKey ? toggle(choice, key) : isolate(choice, key, initial)),
    onKeyDown: (e: KeyboardEvent) => {
      if (e.key !== ' ') return
      e.preventDefault()
      onChoose(toggle(choice, key))
    },
    onKeyUp: (e: KeyboardEvent) => e.key === ' ' && e.preventDefault(), // Firefox would click.
  }
}

// The number of series that are listed until all are asked for.
const maxListed = 40

/** Legend names the lines of a chart. It is one stop for Tab, and the arrow keys lead from one line to the next. */
export function Legend(props: LegendProps) {
  const { lines, mode, calculations = [], marked, onMark } = props
  const [whole, showWhole] = useState(false)
  const [order, setOrder] = useState(props.sort)
  const ids = calculations.filter(titleOf)
  const rows = useMemo(() => {
    const all = lines.filter((l) => !l.hideInLegend).map((line) => ({ line, values: ids.map((id) => calculate(id, line.values)) }))
    if (!order) return all
    const [column, sign] = [ids.indexOf(order.by ?? ''), order.down ? -1 : 1]
    if (column < 0) return all.sort((a, b) => a.line.name.localeCompare(b.line.name, 'en', { numeric: true }) * sign)
    const rank = (values: (number | undefined)[]) => (values[column] ?? Infinity * sign) * sign
    return all.sort((a, b) => rank(a.values) - rank(b.values) || 0)
  }, [lines, ids.join(), order])
  const shown = whole ? rows : rows.slice(0, maxListed)
  const parts = useMemo(() => splitNames(rows.map((row) => row.line.name)), [rows])

  const name = (line: Styled, i: number) => (
    <>
      <button
        type="button"
        class="chart-name"
        tabIndex={i ? -1 : 0}
        aria-label={line.name}
        title={`${line.name}\n${choiceHelp}`}
        {...choiceHandlers(line.key, props)}
      >
        <Swatch colour={line.colour} />
        <SplitName parts={parts[i] ?? []} />
      </button>
      {line.links}
    </>
  )
  const text = (line: Styled, value: number | undefined, column: number) => {
    const unit = unitOf(ids[column] ?? '', line.unit)
    return value === undefined ? '–' : format(value, unit, unit === line.unit ? line.decimals : undefined)
  }
  const pointing = (line: Styled) => ({
    'data-marked': line.key === marked || undefined,
    onMouseEnter: () => onMark(line.key),
    onMouseLeave: () => onMark(),
  })
  return (
    <div class="chart-legend">
      {mode === 'table' ? (
        <table onKeyDown={walk}>
          <thead>
            <tr>
              <th>Name</th>
              {ids.map((id) => (
                <th key={id} class="number" aria-sort={order?.by !== id ? undefined : order.down ? 'descending' : 'ascending'}>
                  <button type="button" onClick={() => setOrder({ by: id, down: order?.by !== id || !order.down })}>
                    {titleOf(id)}
                    {order?.by === id && (order.down ? ' ▾' : ' ▴')}
                  </button>
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {shown.map(({ line, values }, i) => (
              <tr key={line.key} {...pointing(line)}>
                <td>
                  <div class="row">{name(line, i)}</div>
                </td>
                {values.map((v, column) => (
                  <td key={ids[column]} class="number">
                    {text(line, v, column)}
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      ) : (
        <ul onKeyDown={walk}>
          {shown.map(({ line, values }, i) => (
            <li key={line.key} {...pointing(line)}>
              {name(line, i)}
              {ids.map((id, column) => (
                <span key={id} class="dim">{`${titleOf(id)} ${text(line, values[column], column)}`}</span>
              ))}
            </li>
          ))}
        </ul>
      )}
      {shown.length < rows.length && (
        <button type="button" class="dim" onClick={() => showWhole(true)}>
          Show all {rows.length} series
        </button>
      )}
    </div>
  )
}

/** SplitName is a name on one line. If it does not fit, the parts that are not kept are shortened first. */
export function SplitName({ parts }: { parts: NamePart[] }) {
  return (
    <span class="chart-parts">
      {parts.map(({ text, kept }, i) => (
        <span key={i} class={kept ? 'is-kept' : undefined}>
          {text}
        </span>
      ))}
    </span>
  )
}

function walk(e: KeyboardEvent) {
  const way = { ArrowRight: 1, ArrowDown: 1, ArrowLeft: -1, ArrowUp: -1 }[e.key]
  if (!way) return
  const names = [...(e.currentTarget as Element).querySelectorAll<HTMLElement>('.chart-name')]
  names[names.indexOf(e.target as HTMLElement) + way]?.focus()
  e.preventDefault()
}
