import { inCluster } from '../app/user'
import type { ComponentChildren } from 'preact'
import { useMemo } from 'preact/hooks'
import { useAsk } from '../app/asked'
import { Narrow, NoMatch, sameText, type State } from '../app/narrow'
import { Loaded } from '../app/parts'
import { Rows, type Column, type Row } from '../app/rows'
import { showLabels } from '../app/words'
import { EmptyState } from '../ui/card'
import { Badge, Chips } from '../ui/marks'
import { changes, discoveredRows, type DiscoveredRow, type Step, type Targets, unlisted } from './list'
import { Pool, poolParams, usePool } from './pool'
import './targets.css'

const states: State[] = [
  { code: 'invalid', title: 'invalid', tone: 'bad', rare: true },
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
  const rows = useMemo(() => (asked.last ? discoveredRows(asked.last, pool) : []), [asked.last, pool])
  return (
    <Loaded asked={asked}>
      {(targets) => (
        <Narrow label="Search discovered targets" items={rows} states={states} param="state" more={<Pool targets={targets} />}>
          {(found) => (
            <>
              <Unlisted count={unlisted(targets, pool)} />
              {found.length ? (
                <DiscoveredRows label="Discovered targets" rows={found} />
              ) : rows.length || pool ? (
                <NoMatch title="No listed targets match." param="state" more={poolParams} />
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

/** Unlisted says how many dropped targets cannot be listed or searched. */
export function Unlisted({ count }: { count: number }) {
  if (count <= 0) return null
  return (
    <p class="notice">
      {count === 1 ? '1 more dropped target is' : `${count} more dropped targets are`} not listed or searched because of keep_dropped_targets.
    </p>
  )
}

/** DiscoveredRows is a list of discovered targets. */
export function DiscoveredRows({ label, rows }: { label: string; rows: DiscoveredRow[] }) {
  return <Rows label={label} columns={columnsOf()} items={rows} keyOf={(r) => r.key} same={sameText} row={rows.length > maxRowsWithChips ? withText : withChips} />
}

// Kubernetes discovers dozens of labels for each target. In a longer list than this they are one text, since that many chips are slow.
const maxRowsWithChips = 100
const withChips = (r: DiscoveredRow) => discoveredRow(r, (labels) => <Chips labels={labels} />)
const withText = (r: DiscoveredRow) => discoveredRow(r, (labels) => showLabels(Object.fromEntries(labels)))

function discoveredRow({ state, pool, discovered, labels, node, reason }: DiscoveredRow, show: (labels: [string, string][]) => ComponentChildren): Row {
  const tone = labels ? 'good' : state === 'invalid' ? 'bad' : 'warn'
  return {
    cells: [
      <Badge tone={tone}>{state}</Badge>,
      pool,
      // The address and what discovery itself tells come first; the rest follows from the configuration.
      show(Object.entries(discovered).filter(([name]) => !/^(job|__(scheme|metrics_path|scrape_.*|always_scrape.*|convert_.*)__)$/.test(name))),
      labels ? show(Object.entries(labels)) : '',
      ...inCluster(node ?? ''),
    ],
    below: reason && <span class={`${tone} targets-detail`}>{reason}</span>,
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

