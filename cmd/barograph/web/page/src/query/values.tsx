import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'
import { Setting, useSetting, utc } from '../app/settings'
import { showSpan, showTime } from '../app/time'
import { type Choice, chosen, everything } from '../chart/choice'
import { choiceHandlers, choiceHelp } from '../chart/legend'
import { numberOf } from '../chart/lines'
import { Swatch } from '../chart/tooltip'
import { Toggle } from '../ui/controls'
import { formatClosely } from '../units/units'
import { type Histogram, type Instant, keyOf, type Labels, nameOf, type Sample, type Series, split } from './answer'
import { barsOf } from './bars'
import { copy } from './copy'
import { type Entry, entriesOf, exactly, type Order, sorted } from './graph/entries'
import type { Row } from './graph/sheet'
import { readable, wordsOf } from './readable'

interface ValuesProps {
  answer: Instant
  /** The series of the graph, once it is there. */
  rows?: Row[]
  /** There is a graph, or one is to come. */
  drawn: boolean
  /** The graph has a line for each series, which a heatmap does not. */
  lines: boolean
  unit?: string
  /** Without it, the order of the answer is kept. */
  order?: Order
  /** There are more series than these. */
  cut: boolean
  choice: Choice
  /** The key of the series that is pointed at, here or in the graph. */
  marked?: string
  onChoose(choice: Choice): void
  onOrder(order: Order): void
  onMark(key?: string): void
  onFilter(label: string, value: string, equal: boolean): void
}

/** Values shows the answer of an instant query. For a vector, it is also the legend of the graph. */
export function Values(props: ValuesProps) {
  const { answer, unit } = props
  switch (answer.resultType) {
    case 'scalar':
      return (
        <p class="query-single mono">
          {answer.result[1]}
          {unit && unit !== 'short' && <span class="dim"> {formatClosely(numberOf(answer.result[1]), unit)}</span>}
        </p>
      )
    case 'string':
      return <p class="query-single mono">{answer.result[1]}</p>
    case 'matrix':
      return <Samples all={answer.result} />
    case 'vector':
      return answer.result.length || props.rows?.length ? <Table {...props} samples={answer.result} /> : null
  }
}

const exactValues = new Setting('exactValues', false)

// The number of rows that are shown until all are asked for.
const maxRows = 100

/** Table has a row for each series, with columns for the labels that differ. The labels that all have in common are above it. */
function Table(props: ValuesProps & { samples: Sample[] }) {
  const { samples, rows, drawn, lines, unit, order, cut, choice, marked, onOrder, onMark } = props
  const exact = useSetting(exactValues)
  const inUTC = useSetting(utc)
  const [whole, showWhole] = useState(false)
  const [status, setStatus] = useState('')
  // The rows are memoized, and must not keep an old handler.
  const latest = useRef(props)
  latest.current = props
  const onFilter: Filter['onFilter'] = (...args) => latest.current.onFilter(...args)
  const onChoose = (next: Choice) => latest.current.onChoose(next)

  const entries = useMemo(() => entriesOf(samples, rows ?? []), [samples, rows])
  const { common, differ } = useMemo(() => split(entries.map((e) => e.metric)), [entries])
  const several = entries.length > 1
  const swatches = drawn && lines
  const extremes = drawn && entries.some((e) => !e.histogram)

  const copyValue = async (text: string) => setStatus((await copy(text)) ? `Copied ${text}` : `The exact value is ${text}`)
  useEffect(() => {
    const timer = status ? setTimeout(() => setStatus(''), 4000) : undefined
    return () => clearTimeout(timer)
  }, [status])
  const number = (e: Entry, value: number | undefined, stale?: number) => {
    if (value === undefined) return null
    const text = exact ? exactly(value) : formatClosely(value, unit)
    const title = [exactly(value), readable(exactly(value), e.metric.__name__), stale !== undefined && staleness(stale), 'Click to copy.']
    return (
      <span class="query-number" title={title.filter(Boolean).join('\n')} {...pressable(() => copyValue(exactly(value)))}>
        {stale === undefined ? text : `(${text})`}
      </span>
    )
  }
  const row = (e: Entry) => (
    <tr
      key={e.key}
      data-key={e.key}
      class={chosen(choice, e.key) ? undefined : 'dim'}
      onMouseEnter={() => onMark(e.key)}
      onMouseLeave={() => onMark()}
    >
      {swatches && (
        <td class="query-colour">
          {e.colour && (
            <button
              type="button"
              class="graph-swatch"
              tabIndex={-1}
              aria-label={`Show only ${nameOf(e.metric, several ? differ : undefined)}`}
              title={choiceHelp}
              {...choiceHandlers(e.key, { choice, onChoose, onMark })}
            >
              <Swatch colour={e.colour} />
            </button>
          )}
        </td>
      )}
      {several ? (
        differ.map((name) => {
          const value = e.metric[name]
          return <td key={name}>{value !== undefined && <Value label={name} value={value} onFilter={onFilter} />}</td>
        })
      ) : (
        <td class="query-labels">
          {Object.keys(e.metric).length ? <Together labels={e.metric} onFilter={onFilter} /> : <span class="dim">No labels</span>}
        </td>
      )}
      {extremes && <td class="number query-extreme">{number(e, e.min)}</td>}
      {extremes && <td class="number query-extreme">{number(e, e.max)}</td>}
      <td class={`${e.histogram ? 'query-histogram' : 'number query-last'}${e.stale === undefined ? '' : ' dim'}`}>
        {e.histogram ? <Buckets histogram={e.histogram} /> : number(e, e.last, e.stale)}
        {e.histogram && e.stale !== undefined && <div>{staleness(e.stale)}</div>}
      </td>
    </tr>
  )
  const body = useMemo(
    () => (
      <tbody>
        {sorted(entries, order)
          .slice(0, whole ? undefined : maxRows)
          .map(row)}
      </tbody>
    ),
    [entries, order, whole, swatches, extremes, choice, unit, exact, inUTC],
  )

  const box = useRef<HTMLDivElement>(null)
  // Tab reaches the first control of each kind, and the arrow keys reach the others.
  useEffect(() => {
    for (const kind of controls) {
      for (const [i, control] of box.current?.querySelectorAll<HTMLElement>(kind).entries() ?? []) control.tabIndex = i ? -1 : 0
    }
  }, [body])
  // Rendering all rows again would make the pointer lag.
  useLayoutEffect(() => {
    for (const tr of box.current?.querySelectorAll<HTMLElement>('tr[data-key]') ?? [])
      tr.toggleAttribute('data-marked', tr.dataset.key === marked)
  }, [body, marked])

  const head = (title: string, by: Order, extra?: string) => {
    const down = order && order.label === by.label && order.value === by.value ? order.down : undefined
    return (
      <th key={by.value ?? `=${by.label}`} class={extra} aria-sort={down === undefined ? undefined : down ? 'descending' : 'ascending'}>
        <button type="button" onClick={() => onOrder({ ...by, down: down === undefined ? by.down : !down })}>
          {title}
          {down !== undefined && (down ? ' ▾' : ' ▴')}
        </button>
      </th>
    )
  }
  return (
    // biome-ignore lint/a11y/noStaticElementInteractions: the keys come from the controls within.
    <div ref={box} onKeyDown={walk}>
      <div class="query-summary">
        <p class="query-common">
          <b>{entries.length} series</b>
          {several && Object.keys(common).length > 0 && (
            <>
              <span class="dim">{cut ? ' shown · ' : ' · '}</span>
              <Together labels={common} onFilter={onFilter} />
            </>
          )}
        </p>
        <span class="dim" aria-live="polite">
          {status}
        </span>
        {choice !== everything && (
          <button type="button" class="small" onClick={() => onChoose(everything)}>
            Show all lines
          </button>
        )}
        <Toggle on={exact} onChange={(on) => exactValues.set(on)}>
          Exact values
        </Toggle>
      </div>
      <div class="scrolls">
        <table class="query-values wide">
          <thead>
            <tr>
              {swatches && (
                <th class="query-colour">
                  <span class="unseen">Line</span>
                </th>
              )}
              {several ? differ.map((label) => head(label === '__name__' ? 'Metric' : label, { label, down: false })) : <th>Labels</th>}
              {extremes && head('Min', { value: 'min', down: true }, 'number query-extreme')}
              {extremes && head('Max', { value: 'max', down: true }, 'number query-extreme')}
              {head(
                drawn ? 'Last' : 'Value',
                { value: 'last', down: true },
                entries.some((e) => !e.histogram) ? 'number query-last' : undefined,
              )}
            </tr>
          </thead>
          {body}
        </table>
      </div>
      {!whole && entries.length > maxRows && (
        <p>
          <button type="button" onClick={() => showWhole(true)}>
            Show all {entries.length} rows
          </button>
        </p>
      )}
    </div>
  )
}

function staleness(time: number): string {
  return `Not in the result at the end of the range. This value is from ${showTime(time)}.`
}

/** Buckets is a small picture of a native histogram, with its words. A bar says on a pointer what its bucket holds. */
function Buckets({ histogram }: { histogram: Histogram }) {
  const bars = barsOf(histogram)
  return (
    <>
      {bars.length > 0 && (
        <svg class="query-buckets" viewBox="0 0 1 1" preserveAspectRatio="none" aria-hidden="true">
          {bars.map((b) => (
            <g key={b.text}>
              <title>{b.text}</title>
              <rect class="query-bucket-place" x={b.left} width={b.width} y={0} height={1} />
              <rect x={b.left} width={b.width * 0.92} y={1 - b.height} height={b.height} />
            </g>
          ))}
        </svg>
      )}
      {wordsOf(histogram)}
    </>
  )
}

type Filter = Pick<ValuesProps, 'onFilter'>

/** pressable makes a span act as a button. People copy text out of the table, and browsers do not let them select that of real buttons. */
function pressable(act: (e: MouseEvent | KeyboardEvent) => void) {
  return {
    role: 'button',
    tabIndex: -1,
    onClick: (e: MouseEvent) => getSelection()?.isCollapsed !== false && act(e),
    onKeyDown: (e: KeyboardEvent) => {
      if (e.key !== 'Enter' && e.key !== ' ') return
      e.preventDefault()
      act(e)
    },
  } as const
}

/** Value is a label's value, by which the query can be filtered. */
function Value({ label, value, onFilter }: { label: string; value: string } & Filter) {
  return (
    <span
      class="query-value"
      title={`Click to filter by ${label}=${value}. Shift-click to exclude it.`}
      {...pressable((e) => onFilter(label, value, !e.shiftKey))}
    >
      {value}
    </span>
  )
}

const controls = ['.graph-swatch', '.query-value', '.query-number']
const arrows: Record<string, [down: number, right: number]> = {
  ArrowUp: [-1, 0],
  ArrowDown: [1, 0],
  ArrowLeft: [0, -1],
  ArrowRight: [0, 1],
}

/** walk moves the focus from one control to the next by the arrow keys. Up and down, it stays with the same kind of control. */
function walk(e: KeyboardEvent) {
  const way = arrows[e.key]
  const here = e.target as HTMLElement
  const kind = controls.find((c) => here.matches(c))
  if (!way || !kind) return
  const rows = [...(e.currentTarget as Element).querySelectorAll('tr, .query-common')]
    .map((r) => [...r.querySelectorAll<HTMLElement>(way[0] ? kind : controls.join())])
    .filter((r) => r.length)
  const y = rows.findIndex((r) => r.includes(here))
  const row = rows[y + way[0]]
  const to = row?.[Math.min((rows[y]?.indexOf(here) ?? 0) + way[1], row.length - 1)]
  if (!to) return
  e.preventDefault()
  to.focus()
}

/** Together writes labels in a line. */
function Together({ labels, onFilter }: { labels: Labels } & Filter) {
  const { __name__: name, ...others } = labels
  return (
    <>
      {name && <span class="mono query-metric">{name} </span>}
      {Object.entries(others).map(([label, value]) => (
        <span key={label} class="chip">
          <span class="dim">{label}=</span>
          <Value label={label} value={value} onFilter={onFilter} />{' '}
        </span>
      ))}
    </>
  )
}

// So many samples of range selectors are shown: nobody reads more, and browsers stand still at millions.
const mostSamples = 2000

/** Samples are those of a range selector, as they are stored, with the time since the one before. */
function Samples({ all }: { all: Series[] }) {
  const { common, differ } = split(all.map((s) => s.metric))
  const total = all.reduce((sum, s) => sum + (s.values?.length ?? 0) + (s.histograms?.length ?? 0), 0)
  const each = total > mostSamples ? Math.max(1, Math.floor(mostSamples / all.length)) : total
  return (
    <>
      {all.length > 1 && Object.keys(common).length > 0 && <p class="dim">All series have {nameOf(common)}</p>}
      {total > mostSamples && (
        <p class="dim">
          The result has {total} samples. Only the last {each} of each series are shown.
        </p>
      )}
      {all.map((s) => {
        const samples = [...(s.values ?? []), ...(s.histograms ?? [])].sort((a, b) => b[0] - a[0])
        const shown = samples.slice(0, each)
        return (
          <section key={keyOf(s.metric)}>
            <h3 class="mono">{nameOf(s.metric, all.length > 1 ? differ : undefined)}</h3>
            <table class="query-values">
              <thead>
                <tr>
                  <th>Time</th>
                  <th class="number">Interval</th>
                  <th class="number">Value</th>
                </tr>
              </thead>
              <tbody>
                {shown.map(([t, v], i) => (
                  <tr key={t}>
                    <td>
                      {showTime(t * 1000)}
                      <span class="dim">{(t % 1).toFixed(3).slice(1)}</span>
                    </td>
                    <td class="number dim">{samples[i + 1] && showSpan((t - (samples[i + 1]?.[0] ?? t)) * 1000)}</td>
                    <td class="number">{typeof v === 'string' ? v : wordsOf(v)}</td>
                  </tr>
                ))}
              </tbody>
            </table>
          </section>
        )
      })}
    </>
  )
}
