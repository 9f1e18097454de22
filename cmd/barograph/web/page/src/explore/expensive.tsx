import type { JSX } from 'preact'
import { useAsk } from '../app/asked'
import { Loaded } from '../app/parts'
import { hrefTo } from '../app/place'
import { type Column, Rows } from '../app/rows'
import { showSpan } from '../app/time'
import { Card, EmptyState } from '../ui/card'
import { bytes, count } from './amounts'
import { type Caller, describeCaller } from './caller'

interface Expensive extends Caller {
  query: string
  runs: number
  failures: number
  evaluated: number
  samples: number
  bytes: number
}

const columns: Column[] = [
  { title: 'Total time', width: '90px', number: true },
  { title: 'Expression', width: 'minmax(160px, 5fr)', kind: 'text' },
  { title: 'Caller', width: 'minmax(80px, 3fr)', kind: 'text' },
  { title: 'Runs', width: '60px', number: true },
  { title: 'Failed', width: '60px', number: true },
  { title: 'Samples', width: '110px', number: true },
  { title: 'Memory', width: '80px', number: true },
]

const keyOf = (q: Expensive): string => JSON.stringify([q.user, q.person, q.dashboard, q.panel, q.grafanaRule, q.client, q.rule, q.query])

const row = (q: Expensive): { kind: string; cells: (string | JSX.Element)[] } => ({
  kind: 'whole',
  cells: [
    showSpan(Math.round(q.evaluated * 1000), 2),
    <a href={hrefTo('query', { 'g0.expr': q.query })}>
      <code class="queries-text" title={q.query}>
        {q.query}
      </code>
    </a>,
    describeCaller(q),
    count(q.runs),
    count(q.failures),
    count(q.samples),
    bytes(q.bytes),
  ],
})

/** ExpensiveQueries shows the queries that have taken most time in the last hour, with all their repetitions. */
export function ExpensiveQueries(): JSX.Element {
  const asked = useAsk<Expensive[]>('api/v1/status/expensive_queries', {}, 10_000)
  return (
    <Card title="Most expensive queries" actions={<span class="dim">All nodes, last hour</span>}>
      <Loaded asked={asked}>
        {(all) =>
          all.length ? (
            <Rows label="Most expensive queries" columns={columns} items={all} keyOf={keyOf} row={row} />
          ) : (
            <EmptyState icon="clock" title="No expensive queries have run.">
              A query is listed once it has ended, if its evaluation took at least 10 ms.
            </EmptyState>
          )
        }
      </Loaded>
    </Card>
  )
}
