import { useContext, useEffect, useMemo, useRef, useState } from 'preact/hooks'
import { ask } from '../app/api'
import { Failure, Remarks } from '../app/parts'
import { useSetting, utc } from '../app/settings'
import { showSpan, showTime } from '../app/time'
import { since } from '../time/times'
import { Card, Certainty, EmptyState, Loading } from '../ui/card'
import { Segmented } from '../ui/controls'
import { Icon } from '../ui/icon'
import { Actions } from './actions'
import { AlertLine } from './alertline'
import { isIncomplete, labelName, quoted } from './answer'
import { withComments } from './comments'
import { copy } from './copy'
import { Editor } from './editor'
import { Empty } from './empty'
import { Explain } from './explain'
import { compared, filtered, ordered } from './expression'
import { faultOf } from './fault'
import { ResultView } from './graph/result'
import { earlier, remember } from './history'
import { allSeries, type Panel, stepOf } from './panels'
import { identify, type Result, useRun } from './run'
import { Start } from './start'
import { Toolbar } from './toolbar'
import { inferUnit } from './unit'

interface PanelProps {
  panel: Panel
  /** Where the cursor is when the page opens. */
  focused: boolean
  onChange(changes: Partial<Panel>): void
  onRemove?(): void
}

// Live panels ask again after a step, but not too often and not too seldom.
const [often, seldom] = [5e3, 60e3]

/** PanelView is one expression with its graph and values. */
export function PanelView({ panel, focused, onChange, onRemove }: PanelProps) {
  const typed = useRef(panel.expr)
  const [now, setNow] = useState(Date.now)
  const [attempt, setAttempt] = useState(0) // Run also repeats a query whose range has a fixed end.
  const [note, setNote] = useState<string>()
  const { expr, region, draw, yesterday, exemplars, live } = panel
  const end = panel.end ?? now
  const step = stepOf(panel)
  const question = { expr, region, draw, yesterday, exemplars, start: end - panel.range, end, step, endsNow: panel.end === undefined }
  const { result, superseded, outdated, error, slow, over, stop } = useRun(expr ? question : undefined, attempt)
  const shown = result ?? superseded
  const certainty = outdated ? 'outdated' : isIncomplete(shown?.warnings ?? []) ? 'incomplete' : 'certain'

  const change = (changes: Partial<Panel>) => {
    setNow(Date.now())
    setNote(undefined)
    onChange((changes.expr ?? expr) === expr ? changes : { ...changes, ...allSeries, alert: false })
  }
  const run = (text: string) => {
    typed.current = text
    if (text.trim() === expr) setAttempt(attempt + 1)
    change({ expr: text.trim() })
  }
  useEffect(() => void (result && remember(result.question.expr)), [result?.question.expr])
  useEffect(() => {
    if (!live || panel.end !== undefined) return
    const timer = setInterval(() => document.hidden || setNow(Date.now()), Math.min(seldom, Math.max(often, step)))
    return () => clearInterval(timer)
  }, [live, panel.end, step])

  const filter = async (label: string, value: string, equal: boolean) => {
    const narrower = filtered(expr, label, value, equal)
    if (narrower !== undefined) return run(narrower)
    const matcher = `${labelName(label)}${equal ? '=' : '!='}${quoted(value)}`
    setNote((await copy(matcher)) ? `Copied ${matcher} to the clipboard, because it is unclear which selector it belongs in.` : `Add ${matcher} to the selector that it belongs in.`)
  }

  // The formatted text may come after the user has typed on, or has left the page.
  const latestRun = useRef<typeof run | undefined>(run)
  latestRun.current = run
  useEffect(() => () => (latestRun.current = undefined), [])
  const format = async () => {
    const text = typed.current
    try {
      const { data } = await ask<string>('api/v1/format_query', { query: text })
      if (typed.current === text) latestRun.current?.(withComments(data, text))
    } catch (e) {
      setNote(`The expression could not be formatted: ${(e as Error).message}`)
    }
  }

  // The last result stays while the next one loads, and keeps its unit.
  const shownExpr = shown?.question.expr ?? expr
  const inferredUnit = useMemo(() => inferUnit(shownExpr), [shownExpr])

  return (
    <section class="stack query-panel" aria-label={expr || 'New query'}>
      <Card>
        <div class="query-line">
          <Editor value={expr} region={region} focused={focused} wait={!!expr && !over && !slow} fault={faultOf(expr, error)} onInput={(text) => (typed.current = text)} onRun={run} onStop={stop} earlier={() => earlier.get()} />
          <button type="button" class="main" title={slow ? 'Esc' : 'Enter'} onClick={() => (slow ? stop() : run(typed.current))}>
            <Icon name={slow ? 'close' : 'play'} />
            {slow ? 'Cancel' : 'Run'}
          </button>
          {onRemove && (
            <button type="button" class="plain square" aria-label="Remove this query" title="Remove this query" onClick={onRemove}>
              <Icon name="trash" />
            </button>
          )}
        </div>
        <Toolbar panel={panel} inferredUnit={inferredUnit} onChange={change}>
          <Actions panel={panel} result={result} onChange={change} onFormat={format} onNote={setNote} />
        </Toolbar>
        <div class="query-result">
          {panel.alert && <AlertLine expr={expr} linkId={panel.alertId} onSince={(time) => change({ end: undefined, ...since(time, Date.now()) })} />}
          <Failure error={error} outdatedSince={outdated ? result?.at : undefined} />
          {note && (
            <p role="status" class="notice query-notice">
              <Icon name="info" />
              <span>{note}</span>
            </p>
          )}
          {shown && (
            <div class={superseded && slow ? 'query-shown is-superseded' : 'query-shown'} aria-busy={!!superseded}>
              <Certainty value={certainty}>
                <Shown result={shown} panel={panel} unit={panel.unit ?? inferredUnit} compact={!!onRemove} onChange={change} onSelect={onChange} onFilter={filter} />
              </Certainty>
              {superseded && slow && <Loading />}
            </div>
          )}
          {slow && !shown && <Loading />}
        </div>
      </Card>
      {!expr && <Start onRun={run} />}
      {panel.explain && expr && <Explain key={JSON.stringify([expr, region, panel.end])} expr={expr} region={region} at={end} onClose={() => change({ explain: false })} />}
    </section>
  )
}

interface ShownProps {
  result: Result
  panel: Panel
  unit?: string
  compact: boolean
  onChange(changes: Partial<Panel>): void
  /** Changes the panel without running its query again. */
  onSelect(changes: Partial<Panel>): void
  onFilter(label: string, value: string, equal: boolean): void
}

/** Shown is what came of a query: what the node remarks, the graph and the values. */
function Shown({ result, panel, unit, compact, onChange, onSelect, onFilter }: ShownProps) {
  const certain = useContext(Certainty) === 'certain'
  useSetting(utc)
  const { question: q, now, graph } = result
  const followed = useRef<number>(undefined) // The way back from a zoom leads to a range that ends now again.
  if (panel.end === undefined) followed.current = q.end
  const condition = useMemo(() => now.resultType === 'vector' && compared(q.expr), [now.resultType, q.expr])
  const none = (now.resultType === 'vector' || now.resultType === 'matrix') && !now.result.length
  const isRange = now.resultType === 'matrix' // It has no graph, and is evaluated only at the end.
  if (none && (isRange || graph?.series.length === 0))
    return (
      <>
        <Remarks warnings={result.warnings} />
        {certain ? (
          <Empty key={identify(q)} expr={q.expr} region={q.region} start={isRange ? q.end : q.start} end={q.end} onChange={(expr) => onChange({ expr })} onTime={(end) => onChange({ end })} />
        ) : (
          <EmptyState icon="search" title="No data in this time range." />
        )}
      </>
    )
  const cut = result.warnings.some((w) => w.includes('truncated due to limit')) && now.resultType === 'vector'
  return (
    <>
      <Remarks warnings={result.warnings} infos={result.infos} />
      {cut && (
        <p>
          <button type="button" onClick={() => onChange({ expr: `topk(20, ${q.expr}${q.expr.includes('#') ? '\n' : ''})` })}>
            Show the 20 highest
          </button>
        </p>
      )}
      {condition && <Comparison draw={panel.draw} last={graph?.last} none={none && !!graph && certain} end={q.end} step={q.step} onChange={onChange} />}
      <ResultView
        result={result}
        selection={panel}
        mode={panel.mode}
        floor={panel.floor}
        unit={unit}
        ordered={ordered(q.expr)}
        cut={cut}
        compact={compact}
        onSelect={onSelect}
        onRange={(from, to) => {
          const [start, end] = [Math.round(from / 1000) * 1000, Math.round(to / 1000) * 1000] // Links have whole seconds.
          onChange({ range: Math.max(1000, end - start), end: to === followed.current ? undefined : end })
        }}
        onFilter={onFilter}
      />
    </>
  )
}

const draws = [
  { value: undefined, text: 'Matching series', title: 'The series that meet the condition at some point, and the threshold' },
  { value: 'all', text: 'All series', title: 'All series that are compared, and the threshold' },
  { value: 'written', text: 'As written', title: 'Only the points that meet the condition' },
] as const

/** Comparison chooses what is drawn of a condition, and says when it was last true. */
function Comparison({ draw, last, none, end, step, onChange }: { draw: Panel['draw']; last?: number; none: boolean; end: number; step: number; onChange(changes: Partial<Panel>): void }) {
  return (
    <div class="row query-comparison">
      <Segmented label="Series to draw" options={draws} value={draw} onChange={(draw) => onChange({ draw })} />
      {none && <span class="dim">{last === undefined ? 'The condition is never true in this time range.' : end - last < step ? '' : `The condition was last true at ${showTime(last)}, ${showSpan(end - last, 2)} before the end of the range.`}</span>}
    </div>
  )
}
