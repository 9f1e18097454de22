import { useCallback, useMemo, useState } from 'preact/hooks'
import type { Answer } from '../app/api'
import { Narrow, NoMatch, type State } from '../app/narrow'
import { Remarks } from '../app/parts'
import { hrefTo } from '../app/place'
import { type Column, type Row, Rows } from '../app/rows'
import { useSetting, utc } from '../app/settings'
import { showSpan, showTime } from '../app/time'
import { Card, Certainty, EmptyState, Stat } from '../ui/card'
import { Condition, type Margins } from './condition'
import { allRegions } from './groups'
import { digest, type Episode, type Report, type Span } from './history'
import { showValue, stateMark } from './marks'
import { laneLabels, lasted, Timeline } from './timeline'

const states: State[] = [
  { code: 'firing', title: 'fired', tone: 'bad' },
  { code: 'pending', title: 'never fired', tone: 'warn' },
]

const columns: Column[] = [
  { title: 'State', width: '76px', kind: 'state' },
  { title: 'Start', width: '156px', kind: 'name' },
  { title: 'End', width: '156px' },
  { title: 'Duration', width: '84px', number: true },
  { title: 'Value', width: '76px', number: true },
  { title: 'Labels', width: 'minmax(120px, 1fr)', kind: 'text' },
]

const count = (n: number, noun: string) => `${n.toLocaleString('en')} ${noun}${n === 1 ? '' : 's'}`

interface OutcomeProps {
  answer: Answer<Report>
  expr: string
  global: boolean
  onShorten(range: number): void
}

/** Outcome shows the result of a backtest. */
export function Outcome({ answer, expr, global, onShorten }: OutcomeProps) {
  const report = answer.data
  const inUTC = useSetting(utc)
  const [margins, setMargins] = useState<Margins>({ left: 0, right: 0 })
  const all = useMemo(() => digest(report), [report])
  const graph = useCallback(
    ({ start, end }: Span) => {
      const margin = Math.max((end - start) / 2, 10 * report.interval, 600)
      const until = Math.ceil(Math.min(end + margin - report.queryOffset, Date.now() / 1000))
      return hrefTo('query', {
        'g0.expr': expr,
        'g0.tab': '0',
        'g0.range_input': showSpan(Math.ceil((until - start + margin + report.queryOffset) / 60) * 60e3),
        'g0.end_input': new Date(until * 1000).toISOString().slice(0, 19).replace('T', ' '),
        ...(global && allRegions),
      })
    },
    [report, expr, global],
  )
  const row = useCallback((e: Episode) => episodeRow(e, graph), [graph, inUTC])
  const evaluated = `${count(report.evaluations, 'evaluation')}, every ${showSpan(report.interval * 1000)}`
  const [failure] = report.failures
  return (
    <>
      {failure && (
        <p role="alert" class="notice bad">
          {report.failedEvaluations.toLocaleString('en')} of {count(report.evaluations, 'evaluation')} failed, which leaves alerts
          unchanged. The first failed at <a href={graph(failure)}>{showTime(failure.start * 1000)}</a>: {failure.error}
        </p>
      )}
      {report.downsampled && (
        <p role="status" class="notice warn">
          Part of this time range is downsampled, so the result is an estimate there. Short spikes and gaps may be missing.
        </p>
      )}
      <Remarks warnings={answer.warnings} infos={answer.infos} />
      {all.lanes.length > 0 && <Summary all={all} range={report.end - report.start} />}
      <Condition report={report} expr={expr} global={global} onMargins={setMargins} onShorten={onShorten} />
      {all.lanes.length === 0 ? (
        <Card>
          <Certainty value={failure || answer.warnings.length ? 'incomplete' : 'certain'}>
            <EmptyState icon="check" title="This alert would not have fired.">
              The expression returned no series in {evaluated}. If you expected some, <a href={graph(report)}>look at its graph</a>.
            </EmptyState>
          </Certainty>
        </Card>
      ) : (
        <>
          <Timeline report={report} lanes={all.lanes} common={all.common} note={evaluated} graph={graph} margins={margins} />
          <Narrow label="Search by labels" items={all.episodes} states={states} param="state">
            {(found) =>
              found.length ? (
                <Rows label="Periods" columns={columns} items={found} keyOf={(e) => e.key} row={row} />
              ) : (
                <NoMatch title="No periods match." param="state" />
              )
            }
          </Narrow>
        </>
      )}
    </>
  )
}

function Summary({ all, range }: { all: ReturnType<typeof digest>; range: number }) {
  const { fired, firing, lanes, episodes } = all
  const share = range ? (100 * firing) / range : 0
  return (
    <div class="grid backtest-summary">
      <Stat label="Would have fired" value={fired ? count(fired, 'time') : 'Never'}>
        {fired > 0 && `${lanes.filter((l) => l.fired).length.toLocaleString('en')} series affected`}
      </Stat>
      <Stat label="Time firing" value={lasted(firing)}>
        {share > 0 && share < 0.1 ? 'less than 0.1' : Number(share.toFixed(1))}% of the range
      </Stat>
      <Stat label="Median duration" value={fired ? lasted(all.median) : '–'}>
        {fired > 0 && `The longest lasted ${lasted(all.longest)}`}
      </Stat>
      <Stat label="Pending, never fired" value={(episodes.length - fired).toLocaleString('en')} />
    </div>
  )
}

function episodeRow({ period, lane, active }: Episode, graph: (s: Span) => string): Row {
  const { state, start, end, earlier, ongoing, value } = period
  return {
    cells: [
      stateMark(state, state === 'firing' ? 'fired' : state),
      <a key="start" href={graph({ start: active, end })} title="Show the graph at this time" class="backtest-time">
        {earlier ? 'before the range' : showTime(start * 1000)}
      </a>,
      <span key="end" class={ongoing ? 'dim' : 'backtest-time'}>
        {ongoing ? `still ${state}` : showTime(end * 1000)}
      </span>,
      `${earlier || ongoing ? '≥ ' : ''}${lasted(end - start)}`,
      showValue(value),
      laneLabels(lane),
    ],
  }
}
