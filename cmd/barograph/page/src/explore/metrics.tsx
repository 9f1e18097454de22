import { useMemo } from 'preact/hooks'
import { useAsk } from '../app/api'
import { useSearch } from '../app/narrow'
import { Loaded, Search } from '../app/parts'
import { hrefTo } from '../app/place'
import { type Column, Rows } from '../app/rows'
import { ifAllowed } from '../app/user'
import { count } from './amounts'
import { expressionOf, Finder, type Metadata, type Metric, metricsOf } from './finding'
import type { Ranked } from './ranking'

const columns: Column[] = [
  { title: 'Metric', width: 'minmax(200px, 3fr)' },
  { title: 'Type', width: '80px' },
  { title: 'Unit', width: '70px' },
  { title: 'Series', width: '80px', number: true },
  { title: 'Help', width: 'minmax(120px, 4fr)' },
]

const row = (m: Metric) => ({
  cells: [<a href={hrefTo('query', { 'g0.expr': expressionOf(m) })}>{m.name}</a>, m.type, m.unit, m.series === undefined ? '' : count(m.series), <span class="dim">{m.help}</span>],
})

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
  const finder = useMemo(
    () => new Finder(metricsOf(names.data ?? [], metadata.data ?? {}, new Map(series.data?.seriesCountByMetricName.map((r) => [r.name, r.value])))),
    [names.data, metadata.data, series.data],
  )
  const found = useMemo(() => finder.find(search), [finder, search])
  const first = useMemo(() => found.slice(0, shown), [found])
  return (
    <>
      <div class="row narrow">
        <Search label="Find metrics by name or help" value={search} onChange={setSearch} />
        <span class="dim" role="status">
          {names.data && `${count(found.length)} metric${found.length === 1 ? '' : 's'} of the last day${found.length > shown ? `, the first ${count(shown)} are shown` : ''}`}
        </span>
      </div>
      <Loaded asked={names}>{() => <Rows label="Metrics" columns={columns} items={first} keyOf={(m) => m.name} row={row} />}</Loaded>
    </>
  )
}
