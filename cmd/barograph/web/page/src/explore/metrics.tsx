import { useEffect, useMemo } from 'preact/hooks'
import { useAsk } from '../app/asked'
import { useSearch } from '../app/narrow'
import { Loaded, Search } from '../app/parts'
import { hrefTo } from '../app/place'
import { type Column, Rows } from '../app/rows'
import { ifAllowed } from '../app/user'
import { Card, EmptyState, Loading } from '../ui/card'
import { count } from './amounts'
import { expressionOf, Finder, type Metadata, type Metric, metricsOf, seriesOf } from './finding'
import './metrics.css'
import type { Ranked } from './ranking'

const columns: Column[] = [
  { title: 'Metric', width: 'minmax(200px, 4fr)', kind: 'name' },
  { title: 'Type', width: '80px' },
  { title: 'Unit', width: '70px' },
  { title: 'Series', width: '80px', number: true },
  { title: 'Description', width: 'minmax(120px, 4fr)', kind: 'text' },
]

/** rowsWith returns the function that draws a metric, given the number of series of each name. */
function rowsWith(counts: Ranked[]) {
  const series = new Map<string, number>()
  for (const r of counts) series.set(r.name, r.value)
  return (m: Metric) => {
    const n = seriesOf(m, series)
    return { cells: [<a href={hrefTo('query', { 'g0.expr': expressionOf(m) })} title={m.name}>{m.name}</a>, m.type, m.unit, n === undefined ? '' : count(n), <span class="dim" title={m.help}>{m.help}</span>] }
  }
}

// With this comparison a search changes the rows that exist, which is faster than making new ones.
const same = (a: Metric, b: Metric) => a === b

const most = 50000

// shown are enough to scroll through. Drawing more would hold up whoever types.
const shown = 2000

/** Metrics finds metrics by name and help. Each leads to a graph of what people want to see first of its type. */
export function Metrics() {
  const [search, setSearch] = useSearch()
  const day = useMemo(() => ({ start: Math.floor(Date.now() / 1000) - 86400 }), [])
  const names = useAsk<string[]>('api/v1/label/__name__/values', day)
  const metadata = useAsk<Record<string, Metadata[]>>('api/v1/metadata')
  const series = useAsk<{ seriesCountByMetricName: Ranked[] }>(ifAllowed('api/v1/status/tsdb'), { limit: most })
  const finder = useMemo(() => new Finder(metricsOf(names.last ?? [], metadata.data ?? {})), [names.last, metadata.data])
  const counts = series.warnings?.length ? undefined : series.data?.seriesCountByMetricName
  const row = useMemo(() => rowsWith(counts ?? []), [counts])
  useEffect(() => {
    if (!('requestIdleCallback' in window)) return
    const idle = requestIdleCallback(() => finder.prepare())
    return () => cancelIdleCallback(idle)
  }, [finder])
  const found = useMemo(() => finder.find(search, shown), [finder, search])
  // Without the descriptions, a search may miss metrics. Without the counts, a column is merely empty.
  const warnings = [...(names.warnings ?? []), ...(metadata.warnings ?? [])]
  if (metadata.error) warnings.push(`Types and descriptions could not be loaded: ${metadata.error.message}`)
  const countsMissing = series.error?.message ?? series.warnings?.[0]
  const infos = countsMissing ? [`The numbers of series could not be loaded: ${countsMissing}`] : []
  return (
    <Card class="metrics">
      <div class="row narrow">
        <Search label="Search by name or description" value={search} onChange={setSearch} />
        <span class="dim" role="status">
          {names.data && `${count(found.count)} metric${found.count === 1 ? '' : 's'} in the last 24 hours${found.count > shown ? `, showing the first ${count(shown)}` : ''}`}
        </span>
      </div>
      <Loaded asked={{ ...names, warnings: [...new Set(warnings)], infos }}>
        {(all) => (
          <>
            {all.length > 0 && <Rows label="Metrics" columns={columns} items={found.best} keyOf={(m) => m.name} row={row} same={same} />}
            {all.length === 0 && (
              <EmptyState icon="graph" title="No metrics have arrived in the last 24 hours.">
                Add a scrape target, or send samples by remote write.
              </EmptyState>
            )}
            {all.length > 0 && found.count === 0 && metadata.loading && <Loading />}
            {all.length > 0 && found.count === 0 && !metadata.loading && (
              <EmptyState icon="search" title="No metrics match your search.">
                Try fewer words, or a part of the name.
              </EmptyState>
            )}
          </>
        )}
      </Loaded>
    </Card>
  )
}
