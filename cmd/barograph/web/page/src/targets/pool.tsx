import { useMemo } from 'preact/hooks'
import { useAsk } from '../app/asked'
import { changeLink } from '../app/narrow'
import { usePlace } from '../app/place'
import { ifAllowed } from '../app/user'
import type { Targets } from './list'

/** usePool is the scrape pool of the link, as Prometheus' links of today and of former times name it. */
export function usePool(): string {
  const { params } = usePlace()
  return params.get('pool') ?? params.get('scrapePool') ?? ''
}

/** poolParams are the parameters that usePool reads. */
export const poolParams = ['pool', 'scrapePool']

/** Pool chooses among the configured scrape pools, and those of the targets, which other nodes may have. */
export function Pool({ targets }: { targets: Targets }) {
  const pool = usePool()
  const configured = useAsk<{ scrapePools: string[] }>(ifAllowed('api/v1/scrape_pools'), {}, 30e3).last?.scrapePools
  const all = useMemo(() => {
    const listed = [...targets.activeTargets, ...targets.droppedTargets, ...(targets.invalidTargets ?? [])].map((t) => t.scrapePool)
    return [...new Set([...(configured ?? []), ...listed, pool])].filter(Boolean).sort()
  }, [configured, targets, pool])
  return (
    <select aria-label="Scrape pool" value={pool} onChange={(e) => changeLink({ scrapePool: [], pool: e.currentTarget.value ? [e.currentTarget.value] : [] })}>
      <option value="">All pools</option>
      {all.map((p) => (
        <option key={p} value={p}>
          {p}
        </option>
      ))}
    </select>
  )
}
