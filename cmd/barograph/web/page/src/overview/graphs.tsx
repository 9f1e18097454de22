import { useMemo } from 'preact/hooks'
import { type Asked, useAsk } from '../app/asked'
import { certaintyOf, Remarks } from '../app/parts'
import { hrefTo } from '../app/place'
import { user } from '../app/user'
import { Chart, type ChartLine } from '../chart/chart'
import type { Nodes } from '../cluster/nodes'
import { rangeName } from '../time/times'
import { Card, Certainty, EmptyState, Loading } from '../ui/card'
import { longestRange, ownQueries, rangeFor } from './figures'

const step = 10_000

// Lines are named by their label line. Those without a style here have the accent colour.
const styles: Record<string, Partial<ChartLine>> = {
  Rejected: { colour: 'var(--bad-fill)' },
  Failed: { colour: 'var(--bad-fill)' },
  'Fullest node': { colour: 'var(--dim)', dash: [4, 4], width: 1, fill: 0 },
}

interface Matrix {
  result: { metric: Record<string, string>; values: [number, string][] }[]
}

/** queriesFor returns the queries of the graphs. A standby has only its primary's metrics, whose nodes it does not know. */
export const queriesFor = (nodes: Nodes) => ownQueries(user.site?.standby ? [] : nodes.nodes.map((n) => n.name))

/** graphLink returns the address of a query's graph. */
export const graphLink = (query: string): string => hrefTo('query', { 'g0.expr': query, 'g0.tab': '0' })

const stepAt = (ms: number) => Math.floor(ms / step) * step

function useGraph(query: string | undefined) {
  const lastHour = (now: number) => ({ start: (stepAt(now) - longestRange) / 1000, end: stepAt(now) / 1000 })
  const asked = useAsk<Matrix>(query && 'api/v1/query_range', { query, step: step / 1000 }, step, lastHour)
  const { data, error, warnings, at = Date.now() } = asked
  const shown = useMemo(
    () => ({
      first: Math.min(...(data?.result.map((s) => (s.values[0]?.[0] ?? Infinity) * 1000) ?? [])),
      lines: data?.result.map(
        ({ metric: { line = 'Series' }, values }): ChartLine => ({ name: line, values, colour: 'var(--accent-fill)', ...styles[line] }),
      ),
    }),
    [data],
  )
  return { ...shown, query, error, warnings, certainty: certaintyOf(asked), end: stepAt(at) }
}

/** Graphs show the last hour of the nodes' own metrics. */
export function Graphs({ nodes: asked }: { nodes: Asked<Nodes> }) {
  const nodes = asked.last
  const queries = nodes && queriesFor(nodes)
  const ingestion = useGraph(queries?.ingestion)
  const series = useGraph(queries?.series)
  const requests = useGraph(queries?.queries)
  if (!nodes && asked.error) return null // The list of nodes shows the error.

  const range = rangeFor(Math.min(ingestion.first, series.first, requests.first), ingestion.end)
  const of = user.site?.standby ? ' (primary)' : ''
  return (
    <div class="grid overview-graphs">
      <Graph title={`Samples per second${of}`} graph={ingestion} range={range} />
      <Graph title={`${nodes?.cluster === '' && !of ? 'Active series' : 'Series per node'}${of}`} graph={series} range={range} />
      <Graph title={`Queries per second${of}`} graph={requests} range={range} />
    </div>
  )
}

function Graph({ title, graph, range }: { title: string; graph: ReturnType<typeof useGraph>; range: number }) {
  const { query, lines, first, end, error, warnings, certainty } = graph
  const actions = query && (
    <>
      {lines && <span class="dim">{rangeName({ range }, end)}</span>}
      <a href={graphLink(query)} aria-label={`Explore: ${title}`}>
        Explore
      </a>
    </>
  )
  return (
    <Card title={title} actions={actions}>
      {!error && <Remarks warnings={warnings} />}
      <div class="overview-graph">
        {error ? (
          <EmptyState icon="alert" title="The query failed.">
            {error.message}
          </EmptyState>
        ) : !lines ? (
          <Loading />
        ) : lines.every((l) => l.values.length < 2) ? (
          <Certainty value={certainty}>
            <EmptyState icon="graph" title="Waiting for samples">
              This graph appears once the nodes have stored their own metrics a few times.
            </EmptyState>
          </Certainty>
        ) : (
          <Chart
            label={title}
            start={end - range}
            end={end}
            step={step}
            lines={lines}
            min={0}
            shades={first > end - range + step ? [{ start: end - range, end: first, label: 'No earlier samples' }] : []}
          />
        )}
      </div>
    </Card>
  )
}
