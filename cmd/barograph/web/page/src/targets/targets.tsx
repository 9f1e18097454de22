import { useMemo } from 'preact/hooks'
import { useAsk } from '../app/asked'
import { Narrow, NoMatch, sameText, type State } from '../app/narrow'
import { Loaded } from '../app/parts'
import { Rows, type Column, type Row } from '../app/rows'
import { showSpan } from '../app/time'
import { inCluster } from '../app/user'
import { finder } from '../app/words'
import { useProblems } from '../cluster/problemlist'
import { took } from '../rules/rules'
import { Snippet } from '../status/snippet'
import { EmptyState } from '../ui/card'
import { Badge, Chips } from '../ui/marks'
import { Dropped } from './dropped'
import { targetRows, type TargetRow, type Targets as Answer } from './list'
import { Pool, poolParams, usePool } from './pool'
import './targets.css'

const states: State[] = [
  { code: 'invalid', title: 'invalid', tone: 'bad', rare: true },
  { code: 'down', title: 'down', tone: 'bad' },
  { code: 'unknown', title: 'not scraped yet', rare: true },
  { code: 'up', title: 'up', tone: 'good' },
]

const columnsOf = (): Column[] => [
  { title: 'State', width: '72px', kind: 'state' },
  { title: 'Job', width: 'minmax(80px, 2fr)' },
  { title: 'Instance', width: 'minmax(140px, 3fr)', kind: 'name' },
  { title: 'Labels', width: 'minmax(120px, 5fr)', kind: 'text' },
  ...inCluster<Column>({ title: 'Node', width: 'minmax(40px, 1fr)' }),
  { title: 'Last scrape', width: '76px', number: true },
  { title: 'Duration', width: '64px', number: true },
  { title: 'Samples', width: '72px', number: true },
]

const discoveryProblems = ['discovery-fails', 'discovery-not-built', 'target-file-unreadable']

/** Targets lists the targets that are scraped or invalid. A search also finds those that relabelling dropped. */
export function Targets() {
  // A job whose discovery fails may have no target that could show the error.
  const failures = useProblems().data?.filter((p) => discoveryProblems.includes(p.id)) ?? []
  return (
    <>
      {failures.map((p) => (
        <p key={p.text} class="notice bad targets-failure">
          {p.text}
        </p>
      ))}
      <TargetList discoveryFails={failures.length > 0} />
    </>
  )
}

function TargetList({ discoveryFails }: { discoveryFails: boolean }) {
  const asked = useAsk<Answer>('api/v1/targets', { state: 'active', exclude_discovered_labels: true }, 15e3)
  const pool = usePool()
  const { last } = asked
  const rows = useMemo(() => (last ? targetRows(last.activeTargets, pool, last.invalidTargets) : []), [last, pool])
  return (
    <Loaded asked={asked}>
      {(targets) => (
        <Narrow label="Search targets" items={rows} states={states} param="health" more={<Pool targets={targets} />}>
          {(found, search) => {
            const narrowed = !!(search || pool)
            const matchInAnyState = found.length > 0 || rows.map((r) => r.text).some(finder(search))
            return (
              <>
                {found.length > 0 && <Rows label="Targets" columns={columnsOf()} items={found} keyOf={(r) => r.key} same={sameText} row={targetRow} />}
                {found.length === 0 && matchInAnyState && <NoMatch title="No targets match in this state." param="health" more={poolParams} />}
                {(narrowed || !matchInAnyState) && (
                  <Dropped search={search} pool={pool} othersMatch={matchInAnyState}>
                    {narrowed ? <NoMatch title="No listed targets match, active or dropped." param="health" more={poolParams} /> : <NoTargets discoveryFails={discoveryFails} />}
                  </Dropped>
                )}
              </>
            )
          }}
        </Narrow>
      )}
    </Loaded>
  )
}

/** scrapeExample is the configuration for a first target. */
export const scrapeExample = `scrape_configs:
  - job_name: node
    static_configs:
      - targets: [localhost:9100]`

/** NoTargets explains how to add a target, unless discovery fails. */
function NoTargets({ discoveryFails }: { discoveryFails: boolean }) {
  if (discoveryFails) return <EmptyState icon="target" title="No targets have been discovered." />
  return (
    <EmptyState icon="target" title="No targets are being scraped.">
      Add a job to the configuration file, as you would for Prometheus, and reload the node.
      <Snippet text={scrapeExample} label="the configuration" />
    </EmptyState>
  )
}

const tones = { invalid: 'bad', down: 'bad', unknown: undefined, up: 'good' } as const

function targetRow({ target: t, labels }: TargetRow): Row {
  const scraped = Date.parse(t.lastScrape)
  const instance = t.labels.instance ?? t.scrapeUrl
  const url = t.globalUrl || t.scrapeUrl
  return {
    kind: tones[t.health] === 'bad' ? 'whole' : undefined,
    cells: [
      <Badge tone={tones[t.health]}>{t.health}</Badge>,
      t.scrapePool,
      /^https?:/i.test(url) ? (
        <a href={url} target="_blank" rel="noreferrer" title={t.scrapeUrl}>
          {instance}
        </a>
      ) : (
        instance
      ),
      <Chips labels={labels} />,
      ...inCluster(t.node ?? ''),
      scraped > 0 ? showSpan(Math.max(0, Math.round((Date.now() - scraped) / 1000) * 1000), 1) + ' ago' : '',
      scraped > 0 ? took(t.lastScrapeDuration) : '',
      t.health === 'up' ? t.lastScrapeSamples : '',
    ],
    below: t.lastError && <span class="bad targets-detail">{t.lastError}</span>,
  }
}
