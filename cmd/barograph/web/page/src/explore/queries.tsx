import { useCallback, useState } from 'preact/hooks'
import { ActionButton } from '../app/action'
import { change, Refusal } from '../app/api'
import { useAsk } from '../app/asked'
import { Loaded } from '../app/parts'
import { hrefTo } from '../app/place'
import { type Column, Rows } from '../app/rows'
import { useSetting, utc } from '../app/settings'
import { showSpan, showTime } from '../app/time'
import { may, user } from '../app/user'
import { first, writePanels } from '../query/panels'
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
]
const columnsWithAction: Column[] = [...columns, { title: 'Action', width: '100px', kind: 'actions' }]

const endPath = 'api/v1/admin/queries/end'

const times = (q: Running) => {
  if (!q.end) return ''
  return q.step
    ? `${showSpan((q.end - q.start) * 1000, 2)} until ${showTime(q.end * 1000)}, step ${showSpan(q.step * 1000)}`
    : showTime(q.end * 1000)
}

/** link opens a query with its time range and step. What a node reads for another is no whole expression, and has no link. */
const link = (q: Running) => {
  const text = (
    <code class="queries-text" title={q.query}>
      {q.query}
    </code>
  )
  if (q.for) return text
  const ms = (seconds: number) => Math.round(seconds * 1000) || undefined
  const panel = { ...first, expr: q.query, range: ms(q.end - q.start) ?? first.range, end: ms(q.end), step: ms(q.step) }
  return <a href={hrefTo('query', writePanels([panel]))}>{text}</a>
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
  // A query stays in the list until it has noticed its cancellation.
  const [cancelled, setCancelled] = useState<string[]>([])
  const inUTC = useSetting(utc)
  const mayCancel = may(endPath, 'POST')
  const row = useCallback(
    (q: Running) => {
      const cells = [
        q.duration < 1 ? '< 1s' : showSpan(Math.floor(q.duration) * 1000, 2),
        link(q),
        q.waiting ? <Badge tone="warn">Queued</Badge> : q.sending ? <Badge tone="warn">Sending</Badge> : times(q),
        q.node,
        describeCaller(q),
        count(q.samples),
        bytes(q.bytes),
      ]
      const onAccepted = () => setCancelled((ids) => [...ids, q.id])
      if (mayCancel) cells.push(<Cancel query={q} accepted={cancelled.includes(q.id)} onAccepted={onAccepted} onEnd={asked.again} />)
      return { kind: q.for ? 'whole dim' : 'whole', cells }
    },
    [cancelled, inUTC],
  )
  return (
    <Card title="Running queries" actions={<span class="dim">All nodes, longest first</span>}>
      <Loaded asked={asked}>
        {(all) =>
          all.length ? (
            <Rows label="Running queries" columns={mayCancel ? columnsWithAction : columns} items={all} keyOf={(q) => q.id} row={row} />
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

interface CancelProps {
  query: Running
  /** The node has accepted a cancellation of this query. */
  accepted: boolean
  onAccepted(): void
  onEnd(): void
}

// The number of characters by which a message names a query.
const maxNamed = 80

function Cancel({ query: { id, query }, accepted, onAccepted, onEnd }: CancelProps) {
  const named = query.length > maxNamed ? `${query.slice(0, maxNamed)}…` : query
  const cancel = async () => {
    try {
      await change('POST', endPath, { form: { id } })
    } catch (e) {
      if (e instanceof Refusal && e.status === 404) return `The query ${named} had already ended.`
      throw e
    }
    onAccepted()
    return `Cancelled the query ${named}`
  }

  // Without a site, the node has not described itself, so it may well have the admin API.
  const disabled = user.site && !user.adminApi ? 'To cancel queries here, start this node with --web.enable-admin-api.' : undefined
  const unavailable = accepted ? 'This query has been cancelled, and is about to stop.' : disabled
  return (
    <ActionButton
      class="small danger queries-end"
      name={`Cancel ${named}`}
      id={id}
      task={cancel}
      onEnd={onEnd}
      unavailable={unavailable}
      busy="Cancelling…"
    >
      {accepted ? 'Stopping…' : 'Cancel'}
    </ActionButton>
  )
}
