import { useCallback, useMemo, useState } from 'preact/hooks'
import { change, Refusal } from '../app/api'
import { useAsk } from '../app/asked'
import { Loaded } from '../app/parts'
import { hrefTo } from '../app/place'
import { type Column, Rows } from '../app/rows'
import { useSetting, utc } from '../app/settings'
import { showSpan, showTime } from '../app/time'
import { may } from '../app/user'
import { Card, EmptyState } from '../ui/card'
import { Badge } from '../ui/marks'
import { bytes, count } from './amounts'
import { type Caller, describeCaller } from './caller'
import { ExpensiveQueries } from './expensive'
import './queries.css'

interface Running extends Caller {
  id: string
  node: string
  query: string
  start: number
  end: number
  step: number
  duration: number
  waiting: boolean
  sending: boolean
  samples: number
  bytes: number
}

const columns: Column[] = [
  { title: 'Duration', width: '70px', number: true },
  { title: 'Expression', width: 'minmax(160px, 5fr)', kind: 'text' },
  { title: 'Time range', width: 'minmax(120px, 2fr)' },
  { title: 'Node', width: 'minmax(50px, 1fr)' },
  { title: 'Caller', width: 'minmax(80px, 3fr)', kind: 'text' },
  { title: 'Samples', width: '90px', number: true },
  { title: 'Memory', width: '80px', number: true },
  { title: 'Action', width: '70px', kind: 'actions' },
]

const times = (q: Running) => {
  if (!q.end) return ''
  return q.step ? `${showSpan((q.end - q.start) * 1000, 2)} until ${showTime(q.end * 1000)}, step ${showSpan(q.step * 1000)}` : showTime(q.end * 1000)
}

/** link draws what somebody else asks. What a node reads for another is no whole expression. */
const link = (q: Running) => {
  const text = (
    <code class="queries-text" title={q.query}>
      {q.query}
    </code>
  )
  return q.for ? text : <a href={hrefTo('query', { 'g0.expr': q.query })}>{text}</a>
}

export function Queries() {
  return (
    <>
      <RunningQueries />
      <ExpensiveQueries />
    </>
  )
}

/** RunningQueries shows what runs on all nodes, the longest first, and ends it. */
function RunningQueries() {
  const asked = useAsk<Running[]>('api/v1/status/active_queries', {}, 2000)
  const [error, setError] = useState('')
  useSetting(utc)
  const again = asked.again
  const visible = columns.length - (may('api/v1/admin/queries/end', 'POST') ? 0 : 1) // The last column has the buttons.
  const shown = useMemo(() => columns.slice(0, visible), [])
  const end = async (id: string) => {
    setError('')
    try {
      await change('POST', 'api/v1/admin/queries/end', { form: { id } })
    } catch (e) {
      // What is over need not be ended.
      if (!(e instanceof Refusal && e.status === 404)) setError((e as Error).message)
    }
    again()
  }
  const row = useCallback(
    (q: Running) => ({
      kind: q.for ? 'whole dim' : 'whole',
      cells: [
        q.duration < 1 ? '< 1s' : showSpan(Math.floor(q.duration) * 1000, 2),
        link(q),
        q.waiting ? <Badge tone="warn">Queued</Badge> : q.sending ? <Badge tone="warn">Sending</Badge> : times(q),
        q.node,
        describeCaller(q),
        count(q.samples),
        bytes(q.bytes),
        <button type="button" class="small danger queries-end" aria-label={'Cancel ' + q.query} onClick={() => end(q.id)}>
          Cancel
        </button>,
      ].slice(0, visible),
    }),
    [],
  )
  return (
    <Card title="Running queries" actions={<span class="dim">All nodes, longest first</span>}>
      {error && (
        <p role="alert" class="notice bad">
          {error}
        </p>
      )}
      <Loaded asked={asked}>
        {(all) =>
          all.length ? (
            <Rows label="Running queries" columns={shown} items={all} keyOf={(q) => q.id} row={row} />
          ) : (
            <EmptyState icon="clock" title="No queries are running.">
              This list refreshes every 2 seconds, so quick queries may never appear in it.
            </EmptyState>
          )
        }
      </Loaded>
    </Card>
  )
}
