import { useEffect, useMemo, useRef, useState } from 'preact/hooks'
import { showTime } from '../../app/time'
import { user } from '../../app/user'
import { type Choice, chosen, everything } from '../../chart/choice'
import { stepsOf } from '../../chart/lines'
import { nameOf } from '../answer'
import type { Panel } from '../panels'
import { firstStep, type Result } from '../run'
import { Values } from '../values'
import { downsampled } from './downsampled'
import { readOrder, writeOrder } from './entries'
import { Graph } from './graph'
import './graph.css'
import { type Mode, type Row, rowsOf, sheetOf, yesterdayOf } from './sheet'

/** Selection is what the user has chosen in the table. */
type Selection = Pick<Panel, 'only' | 'hide' | 'sort'>

interface ResultViewProps {
  result: Result
  selection: Selection
  mode: Mode
  /** Where the axis of values begins. By default, it fits them. */
  floor?: number
  /** A Grafana unit ID. */
  unit?: string
  /** Keep the order of the answer until another is chosen. Otherwise, the highest value comes first. */
  ordered: boolean
  /** There are more series than these. */
  cut: boolean
  /** Leave room for other graphs on the screen. */
  compact?: boolean
  onSelect(changes: Selection): void
  onRange(start: number, end: number): void
  onFilter(label: string, value: string, equal: boolean): void
}

/** ResultView shows the graph of a query, and the table that is also its legend. */
export function ResultView(props: ResultViewProps) {
  const { result, selection, mode, floor, unit, ordered, cut, compact, onSelect, onRange, onFilter } = props
  const { expr } = result.question
  // A large result takes three tasks, so that the page keeps responding: the values, the rest of the table, and the graph.
  const large = (result.graph?.series.length ?? 0) * ((result.question.end - result.question.start) / result.question.step) > many
  const { graph, question } = useDeferred(result, large, expr) ?? {}
  const [marked, mark] = useState<string>()
  const colours = useMemo(() => new Map<string, number>(), [expr])

  const aligned = useMemo(() => {
    if (!graph?.series.length || !question) return undefined
    const { start, end, step } = question
    const times = stepsOf(firstStep(question), end, step)
    const rows = rowsOf(graph.series, times, step, colours)
    const yesterday = yesterdayOf(graph.yesterday ?? [], times, step, colours)
    // The retention of other regions is not known.
    const local = !question.region || question.region === user.site?.region
    const shade = local ? downsampled(user.retention, start, Date.now()) : undefined
    return {
      start,
      end,
      times,
      step,
      rows,
      yesterday,
      shades: shade ? [shade] : [],
      limits: graph.limits,
      exemplars: graph.exemplars ?? [],
    }
  }, [graph])
  const rows = aligned?.rows ?? []
  const choice = useMemo(() => choiceOf(selection, rows), [aligned, JSON.stringify([selection.only, selection.hide])])
  const order = useMemo(() => readOrder(selection.sort) ?? (ordered ? undefined : readOrder('-last')), [selection.sort, ordered])
  const drawing = useMemo(
    () => aligned && { ...aligned, sheet: sheetOf({ ...aligned, mode, floor, unit, choice }) },
    [aligned, mode, floor, unit, choice],
  )
  const shown = useDeferred(drawing, large, expr)
  const sheet = drawing?.sheet

  const { resultType } = result.now
  const drawn = result.graph ? result.graph.series.length > 0 : !!result.pending && (resultType === 'vector' || resultType === 'scalar')
  return (
    <div class={compact ? 'graph-result compact' : 'graph-result'}>
      {shown ? (
        <Graph
          sheet={shown.sheet}
          start={shown.start}
          end={shown.end}
          exemplars={shown.exemplars}
          marked={marked}
          onMark={mark}
          onRange={onRange}
        />
      ) : (
        drawn && <div class="graph-to-come" />
      )}
      {drawn && result.question.yesterday && !sheet?.heat && (
        <p class="graph-note dim">
          {mode === 'stacked' ? 'The grey line is the total of a day earlier.' : 'Paler lines show a day earlier.'}
        </p>
      )}
      {selection.only && rows.length > 0 && choice === everything && (
        <p class="graph-note dim">The series that the link names are not in this result, so all are shown.</p>
      )}
      {sheet?.shades.map(({ label, end }) => (
        <p key={end} class="graph-note dim">
          {label} before {showTime(end)} (shaded).
        </p>
      ))}
      <Values
        answer={result.now}
        rows={aligned?.rows}
        drawn={drawn}
        lines={!sheet?.heat}
        unit={unit}
        order={order}
        cut={cut}
        choice={choice}
        marked={marked}
        onChoose={(next) => onSelect(selectionOf(next, rows))}
        onOrder={(next) => onSelect({ sort: writeOrder(next) })}
        onMark={mark}
        onFilter={onFilter}
      />
    </div>
  )
}

/** choiceOf finds the series that a link names. They may be gone from newer data, and a choice that leaves nothing to draw is ignored. */
function choiceOf({ only, hide }: Selection, rows: Row[]): Choice {
  const names = new Set(only ?? hide)
  if (names.size === 0) return everything
  const choice = { only: !!only, keys: new Set(rows.filter((r) => names.has(nameOf(r.series.metric))).map((r) => r.key)) }
  return choice.keys.size > 0 && rows.some((r) => chosen(choice, r.key)) ? choice : everything
}

function selectionOf({ only, keys }: Choice, rows: Row[]): Selection {
  const names = rows.filter((r) => keys.has(r.key)).map((r) => nameOf(r.series.metric))
  return { only: only ? names : undefined, hide: only ? undefined : names }
}

// More values than these take a while to draw.
const many = 20000

/**
 * useDeferred returns a value. If it is large, it does so only after the page has been painted, and returns the previous value of the same
 * expression until then.
 */
function useDeferred<T>(value: T, large: boolean, expr: string): T | undefined {
  const shown = useRef<{ value: T; expr: string }>(undefined)
  const [, renderAgain] = useState(0)
  if (!large) shown.current = { value, expr }
  useEffect(() => {
    if (shown.current?.value === value) return
    let later = 0
    const frame = requestAnimationFrame(() => {
      later = window.setTimeout(() => {
        shown.current = { value, expr }
        renderAgain((n) => n + 1)
      })
    })
    return () => {
      cancelAnimationFrame(frame)
      clearTimeout(later)
    }
  }, [value])
  return shown.current?.expr === expr ? shown.current.value : undefined
}
