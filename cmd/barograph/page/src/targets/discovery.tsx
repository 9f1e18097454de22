import { inCluster } from '../app/user'
import type { ComponentChildren } from 'preact'
import { useMemo } from 'preact/hooks'
import { useAsk } from '../app/asked'
import { Narrow, NoMatch, sameText, type State } from '../app/narrow'
import { Loaded } from '../app/parts'
import { hrefTo } from '../app/place'
import { Rows, type Column, type Row } from '../app/rows'
import { finder, showLabels } from '../app/words'
import { EmptyState } from '../ui/card'
import { Badge, Chips } from '../ui/marks'
import { changes, discoveredRows, type DiscoveredRow, type Step, type Targets } from './list'
import { Pool, usePool } from './pool'
import './targets.css'

const states: State[] = [
  { code: 'dropped', title: 'dropped', tone: 'warn' },
  { code: 'active', title: 'active', tone: 'good' },
]

const columnsOf = (): Column[] => [
  { title: 'State', width: '72px', kind: 'state' },
  { title: 'Pool', width: 'minmax(80px, 1fr)', kind: 'name' },
  { title: 'Discovered labels', width: 'minmax(200px, 5fr)', kind: 'text' },
  { title: 'Target labels', width: 'minmax(120px, 4fr)' },
  ...inCluster<Column>({ title: 'Node', width: 'minmax(40px, 0.6fr)' }),
]

/** Discovery lists all that discovery found, with what relabelling made of it. */
export function Discovery() {
  const asked = useAsk<Targets>('api/v1/targets', {}, 30e3)
  const pool = usePool()
  const { data } = asked
  const pools = useMemo(() => [...new Set([...(data?.activeTargets ?? []), ...(data?.droppedTargets ?? [])].map((t) => t.scrapePool))].sort(), [data])
  const rows = useMemo(() => (data ? discoveredRows(data, pool) : []), [data, pool])
  const hidden = Object.values(data?.droppedTargetCounts ?? {}).reduce((sum, n) => sum + n, 0) - (data?.droppedTargets.length ?? 0)
  return (
    <Loaded asked={asked}>
      {() => (
        <Narrow label="Search discovered targets" items={rows} states={states} param="state" more={<Pool pools={pools} />}>
          {(found) => (
            <>
              {hidden > 0 && <p class="notice">{hidden} more dropped targets are not listed because of keep_dropped_targets.</p>}
              {found.length ? (
                <Rows label="Discovered targets" columns={columnsOf()} items={found} keyOf={(r) => r.key} same={sameText} row={rowFor(found)} />
              ) : rows.length ? (
                <NoMatch title="No discovered targets match." param="state" />
              ) : (
                <EmptyState icon="target" title="No targets have been discovered.">
                  Targets from <code>scrape_configs</code> appear here with their labels before and after relabeling.
                </EmptyState>
              )}
              {found.length === 1 && <Relabelling of={found[0]!} />}
            </>
          )}
        </Narrow>
      )}
    </Loaded>
  )
}

// Kubernetes discovers dozens of labels for each target. In a longer list than this they are one text, since that many chips are slow.
const maxRowsWithChips = 100
const withChips = (r: DiscoveredRow) => discoveredRow(r, (labels) => <Chips labels={labels} />)
const withText = (r: DiscoveredRow) => discoveredRow(r, (labels) => showLabels(Object.fromEntries(labels)))
const rowFor = (rows: DiscoveredRow[]) => (rows.length > maxRowsWithChips ? withText : withChips)

function discoveredRow({ state, pool, discovered, labels, node, droppedBy }: DiscoveredRow, show: (labels: [string, string][]) => ComponentChildren): Row {
  return {
    cells: [
      <Badge tone={labels ? 'good' : 'warn'}>{state}</Badge>,
      pool,
      // The address and what discovery itself tells come first; the rest follows from the configuration.
      show(Object.entries(discovered).filter(([name]) => !/^(job|__(scheme|metrics_path|scrape_.*|always_scrape.*|convert_.*)__)$/.test(name))),
      labels ? show(Object.entries(labels)) : '',
      ...inCluster(node ?? ''),
    ],
    below: droppedBy && <span class="warn targets-detail">{droppedBy}</span>,
  }
}

/** Relabelling shows each step from the discovered labels to those of the target. */
function Relabelling({ of }: { of: DiscoveredRow }) {
  const asked = useAsk<{ steps: Step[] }>('api/v1/targets/relabel_steps', { scrapePool: of.pool, labels: JSON.stringify(of.discovered) })
  return (
    <Loaded asked={asked}>
      {({ steps }) => (
        <>
          <h2>Relabeling steps</h2>
          {steps.length ? (
            <ol class="targets-steps">
              {steps.map(({ rule, output, keep }, i) => {
                const before = i ? steps[i - 1]! : { output: of.discovered, keep: true }
                return (
                  before.keep && (
                    <li key={i}>
                      <code>{Object.entries(rule).map(([name, value]) => `${name}: ${JSON.stringify(value)}`).join(', ')}</code>
                      <div>{keep ? changes(before.output, output) || <span class="dim">No change</span> : <Badge tone="warn">dropped</Badge>}</div>
                    </li>
                  )
                )
              })}
            </ol>
          ) : (
            <p class="dim">This pool has no relabel_configs.</p>
          )}
        </>
      )}
    </Loaded>
  )
}

/** Missing says why a search finds no target: relabelling dropped it, or nothing like it was discovered. */
export function Missing({ search, pool }: { search: string; pool: string }) {
  const asked = useAsk<Targets>('api/v1/targets', { state: 'dropped' })
  const rows = useMemo(() => {
    const find = finder(search)
    return asked.data ? discoveredRows(asked.data, pool).filter((r) => find(r.text)) : []
  }, [asked.data, search, pool])
  return (
    <Loaded asked={asked}>
      {() =>
        rows.length ? (
          <>
            <p class="notice">
              No active targets match, but relabeling dropped these <a href={hrefTo('service-discovery', { search, ...(pool && { pool }) })}>discovered targets</a>:
            </p>
            <Rows label="Dropped targets" columns={columnsOf()} items={rows} keyOf={(r) => r.key} same={sameText} row={rowFor(rows)} />
          </>
        ) : (
          <NoMatch title="No active or dropped targets match." param="health" />
        )
      }
    </Loaded>
  )
}
