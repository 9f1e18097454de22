import type { Listed } from '../app/narrow'
import { searchable, showLabels, type Labels } from '../app/words'

/** Target is one that is scraped, as the API has it. */
export interface Target {
  discoveredLabels: Labels
  labels: Labels
  scrapePool: string
  scrapeUrl: string
  globalUrl: string
  lastError: string
  lastScrape: string
  lastScrapeDuration: number
  lastScrapeSamples?: number
  health: 'up' | 'down' | 'unknown'
  node?: string
}

/** Dropped is a target that relabelling left out. */
export interface Dropped {
  discoveredLabels: Labels
  scrapePool: string
  droppedBy?: string
}

/** Invalid is a target that was discovered, but cannot be scraped. */
export interface Invalid {
  discoveredLabels: Labels
  scrapePool: string
  error: string
}

export interface Targets {
  activeTargets: Target[]
  droppedTargets: Dropped[]
  droppedTargetCounts: Record<string, number> | null
  invalidTargets?: Invalid[]
}

export interface TargetRow extends Listed {
  key: string
  target: Omit<Target, 'health'> & { health: Target['health'] | 'invalid' }
  /** The labels that have no column of their own. */
  labels: [string, string][]
}

const order = { invalid: -1, down: 0, unknown: 1, up: 2 }

/** invalidRow names a target by its discovered address, since it has no labels of its own. */
function invalidRow({ discoveredLabels, scrapePool, error }: Invalid, index: number): TargetRow {
  const labels = { instance: discoveredLabels.__address__ ?? '(no address)' }
  const neverScraped = { scrapeUrl: '', globalUrl: '', lastScrape: '', lastScrapeDuration: 0 }
  return {
    key: `invalid ${index}`,
    target: { ...neverScraped, discoveredLabels, labels, scrapePool, health: 'invalid', lastError: error },
    labels: Object.entries(discoveredLabels).filter(([name]) => !name.startsWith('__') && name !== 'job'),
    state: 'invalid',
    text: searchable(['invalid', scrapePool, error], labels, discoveredLabels, { pool: scrapePool }),
  }
}

/** targetRows lists the targets of one pool, or of all. Those that are invalid or down come first. */
export function targetRows(targets: Target[], pool: string, invalid: Invalid[] = []): TargetRow[] {
  const rows = invalid.filter((t) => !pool || t.scrapePool === pool).map(invalidRow)
  for (const target of targets) {
    if (pool && target.scrapePool !== pool) continue
    const { labels, scrapePool, scrapeUrl, health, lastError, node } = target
    const shown = Object.entries(labels).filter(([name, value]) => name !== 'instance' && (name !== 'job' || value !== scrapePool))
    rows.push({
      key: [scrapePool, scrapeUrl, labels.instance, ...shown.flat()].join('\n'),
      target,
      labels: shown,
      state: health,
      text: searchable([health, scrapePool, scrapeUrl, lastError, node], labels, { pool: scrapePool, node: node ?? '' }),
    })
  }
  return rows.sort((a, b) => order[a.target.health] - order[b.target.health])
}

/** DiscoveredRow is a target as discovery found it. */
export interface DiscoveredRow extends Listed {
  key: string
  pool: string
  discovered: Labels
  /** What relabelling made of it; undefined if it is invalid or was dropped. */
  labels?: Labels
  node?: string
  /** Why it is invalid or was dropped. */
  reason?: string
}

/** discoveredRows lists invalid and dropped targets first: people come for them. */
export function discoveredRows({ activeTargets, droppedTargets, invalidTargets = [] }: Targets, pool: string): DiscoveredRow[] {
  const rows: DiscoveredRow[] = []
  const add = (row: Omit<DiscoveredRow, 'key' | 'text'>) => {
    if (pool && row.pool !== pool) return
    const { discovered, labels, node, reason, state } = row
    rows.push({ ...row, key: [state, row.pool, rows.length].join('\n'), text: searchable([state, row.pool, node, reason], discovered, labels ?? {}, { pool: row.pool }) })
  }
  for (const t of invalidTargets) add({ state: 'invalid', pool: t.scrapePool, discovered: t.discoveredLabels, reason: t.error })
  for (const t of droppedTargets) add({ state: 'dropped', pool: t.scrapePool, discovered: t.discoveredLabels, reason: t.droppedBy })
  for (const t of activeTargets) add({ state: 'active', pool: t.scrapePool, discovered: t.discoveredLabels, labels: t.labels, node: t.node })
  return rows
}

/** unlisted returns the number of dropped targets beyond keep_dropped_targets, in one pool or in all. */
export function unlisted({ droppedTargets, droppedTargetCounts }: Targets, pool: string): number {
  const counts = Object.entries(droppedTargetCounts ?? {}).filter(([name]) => !pool || name === pool)
  return counts.reduce((sum, [, count]) => sum + count, 0) - droppedTargets.filter((t) => !pool || t.scrapePool === pool).length
}

/** Step is what is left of a target's labels after one rule of relabelling. */
export interface Step {
  rule: Record<string, unknown>
  output: Labels
  keep: boolean
}

/** changes are what a step did to the labels: those that it set, and those that it took away. */
export function changes(before: Labels, after: Labels): string {
  const gone = Object.keys(before).filter((name) => !(name in after))
  return [showLabels(after, (name, value) => before[name] === value), gone.length && 'without ' + gone.join(' ')].filter(Boolean).join(' ')
}
