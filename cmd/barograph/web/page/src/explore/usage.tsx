import { useState } from 'preact/hooks'
import { type Asked, useAsk } from '../app/asked'
import { changeLink, useSearch } from '../app/narrow'
import { Loaded, Search } from '../app/parts'
import { usePlace } from '../app/place'
import { Snippet } from '../status/snippet'
import { shortTime } from '../time/times'
import { Card, EmptyState, Stat } from '../ui/card'
import { Segmented } from '../ui/controls'
import { Badge, type Tone } from '../ui/marks'
import { count } from './amounts'

interface Readers {
  count: number
  names?: string[]
}

interface Metric {
  name: string
  members?: string[]
  series: number
  status: 'unused' | 'unknown' | 'used'
  sources: string[]
  lastQueried?: string
  rules: Readers
  dashboards: Readers
  patterns: Readers
  forwarded?: boolean
  new?: boolean
}

interface Report {
  since?: string
  doubt?: string
  series: number
  unusedSeries: number
  totalMetrics: number
  metrics: Metric[]
  suggestions: { job?: string; series: number; yaml: string }[]
}

const path = 'api/v1/status/usage'
const limit = 10_000
const [firstRows, moreRows] = [20, 50]
const week = 7 * 24 * 3600_000

const statuses: Record<Metric['status'], [text: string, tone?: Tone]> = {
  unused: ['Unused', 'warn'],
  unknown: ['Unknown'],
  used: ['Used', 'good'],
}
const filters = [{ value: '', text: 'All' }, ...Object.entries(statuses).map(([value, [text]]) => ({ value, text }))]

/** Usage lists the metrics by what dropping them would save, and the rules that drop the unused ones. */
export function Usage() {
  const asked = useAsk<Report>(path, { limit })
  return (
    <Loaded asked={asked}>
      {(report) => (
        <>
          <Caveat report={report} />
          <div class="grid cardinality-totals">
            <Stat label="Active series" value={count(report.series)}>
              In {count(report.totalMetrics)} metrics
            </Stat>
            <Stat label="Unused series" value={report.doubt ? 'Unknown' : count(report.unusedSeries)}>
              {!report.doubt && report.series > 0 && `${Math.round((100 * report.unusedSeries) / report.series)}% of all`}
            </Stat>
            <Stat label="Queries counted since" value={report.since ? shortTime(Date.parse(report.since), Date.now()) : 'Not yet'} />
          </div>
          <Findings report={report} />
        </>
      )}
    </Loaded>
  )
}

function Caveat({ report }: { report: Report }) {
  if (report.doubt) return <p class="notice warn">No metric can be called unused. {report.doubt}</p>
  if (Date.now() - Date.parse(report.since ?? '') >= week) return null
  return (
    <p class="notice warn">
      Queries have been counted for less than a week. Rare queries, and dashboards in Grafana that nobody has opened since, are missing.
    </p>
  )
}

/** Findings are the metrics that match the search and the status, and the rules that drop the unused ones among them. */
function Findings({ report }: { report: Report }) {
  const { params } = usePlace()
  const status = filters.find((f) => f.value === params.get('status'))?.value ?? ''
  const [typed, setSearch] = useSearch()
  const search = typed.trim()

  // The node writes the rules. It is asked once the search has reached the link, which is when the typing pauses.
  const paused = search === params.get('search')?.trim()
  const requested = useAsk<Report>(search && paused ? path : undefined, { limit, search })
  const searched: Asked<Report> = paused ? requested : { ...requested, loading: true }

  const listedInFull = report.metrics.length === report.totalMetrics
  const table = (from: Report) => <Metrics report={from} search={search} status={status} />
  const hasRules = report.suggestions.length > 0 && (status === '' || status === 'unused')
  return (
    <>
      <Card
        title="Usage by metric"
        class="metric-usage"
        actions={
          <>
            <Search label="Search metrics" value={typed} onChange={setSearch} />
            <Segmented label="Status" options={filters} value={status} onChange={(value) => changeLink({ status: value ? [value] : [] })} />
          </>
        }
      >
        {listedInFull || !search ? table(report) : <Loaded asked={searched}>{table}</Loaded>}
      </Card>
      {hasRules && (
        <Card title={search ? 'Drop the unused metrics that match the search' : 'Drop the unused metrics'} class="usage-rules">
          {search ? <Loaded asked={searched}>{(found) => <Rules report={found} />}</Loaded> : <Rules report={report} />}
        </Card>
      )}
    </>
  )
}

function Rules({ report: { suggestions, doubt } }: { report: Report }) {
  if (doubt) return <p class="notice warn">No metric can be called unused. {doubt}</p>
  if (suggestions.length === 0) return <EmptyState icon="search" title="There is nothing to drop." />
  return (
    <>
      <p class="dim">
        Add each rule after those that are there already, and reload the nodes. Stored samples stay until their retention ends.
      </p>
      {suggestions.map((s) => (
        <div key={s.job}>
          <h3>
            {s.job ? `In the scrape job ${s.job}` : 'At the top level of the configuration'}: up to {count(s.series)} series
          </h3>
          <Snippet text={s.yaml.trimEnd()} label={s.job ? `the rule for ${s.job}` : 'the rule for received samples'} />
        </div>
      ))}
    </>
  )
}

function Metrics({ report, search, status }: { report: Report; search: string; status: string }) {
  const [shown, show] = useState(firstRows)
  const text = search.toLowerCase()
  const found = report.metrics.filter(
    (m) => (!status || m.status === status) && (m.members ?? [m.name]).some((name) => name.toLowerCase().includes(text)),
  )
  const largest = Math.max(1, ...found.slice(0, shown).map((m) => m.series))
  const cut = report.metrics.length === limit && report.totalMetrics > limit
  return (
    <>
      {cut && <p class="notice">Only the first {count(limit)} metrics are loaded. Search for a name to find the others.</p>}
      {found.length === 0 ? (
        !cut && <EmptyState icon="search" title={report.totalMetrics ? 'No metric matches.' : 'There are no active series.'} />
      ) : (
        <table class="wide" aria-label="Usage by metric">
          <thead>
            <tr>
              <th>Metric</th>
              <th class="number">Series</th>
              <th>Status</th>
              <th>Source</th>
              <th>Read by</th>
            </tr>
          </thead>
          <tbody>
            {found.slice(0, shown).map((m) => (
              <tr key={m.name}>
                <td style={{ '--share': `${(100 * m.series) / largest}%` }} title={m.members?.join('\n')}>
                  {m.name.split(/(?<=_)/).map((word) => [word, <wbr />])}
                  {m.members && <span class="dim"> ({m.members.length} names)</span>}
                </td>
                <td class="number">{count(m.series)}</td>
                <td>
                  <Badge tone={statuses[m.status][1]}>{statuses[m.status][0]}</Badge>
                </td>
                <td class="dim">{m.sources.join(', ')}</td>
                <td>
                  {readBy(m).map((line) => (
                    <div key={line}>{line}</div>
                  ))}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {found.length > shown && (
        <button type="button" class="small cardinality-more" onClick={() => show(shown + moreRows)}>
          Show more
        </button>
      )}
    </>
  )
}

function readBy(m: Metric): string[] {
  const list = (noun: string, { count, names = [] }: Readers) => {
    const named = names.slice(0, 3)
    if (count === 0) return ''
    if (named.length === 0) return `${count} ${noun.toLowerCase()}${count > 1 ? 's' : ''} of other users`
    return `${noun}${count > 1 ? 's' : ''} ${named.join(', ')}${count > named.length ? ` and ${count - named.length} more` : ''}`
  }
  return [
    m.lastQueried ? `Queries, last at ${shortTime(Date.parse(m.lastQueried), Date.now())}` : '',
    list('Rule', m.rules),
    list('Dashboard', m.dashboards),
    list('Selector', m.patterns),
    m.new && m.status !== 'used' ? 'It is less than a day old' : '',
    m.forwarded ? 'Remote write forwards it' : '',
  ].filter(Boolean)
}
