import { useState } from 'preact/hooks'
import { useAsk } from '../app/asked'
import { Loaded, Search } from '../app/parts'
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
  const asked = useAsk<Report>('api/v1/status/usage', { limit })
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
          <Metrics report={report} />
          {report.suggestions.length > 0 && (
            <Card title="Drop the unused metrics" class="usage-rules">
              <p class="dim">
                Add each rule after those that are there already, and reload the nodes. Stored samples stay until their retention ends.
              </p>
              {report.suggestions.map((s) => (
                <div key={s.job}>
                  <h3>
                    {s.job ? `In the scrape job ${s.job}` : 'At the top level of the configuration'}: up to {count(s.series)} series
                  </h3>
                  <Snippet text={s.yaml.trimEnd()} label={s.job ? `the rule for ${s.job}` : 'the rule for received samples'} />
                </div>
              ))}
            </Card>
          )}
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

function Metrics({ report }: { report: Report }) {
  const [shown, show] = useState(firstRows)
  const [status, setStatus] = useState('')
  const [search, setSearch] = useState('')
  const found = report.metrics.filter(
    (m) => (!status || m.status === status) && [m.name, ...(m.members ?? [])].some((name) => name.includes(search.trim())),
  )
  const largest = Math.max(1, ...found.slice(0, shown).map((m) => m.series))
  return (
    <Card
      title="Usage by metric"
      class="metric-usage"
      actions={
        <>
          <Search label="Search metrics" value={search} onChange={setSearch} />
          <Segmented label="Status" options={filters} value={status} onChange={setStatus} />
        </>
      }
    >
      {found.length === 0 ? (
        <EmptyState icon="search" title={report.metrics.length ? 'No metric matches.' : 'There are no active series.'} />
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
    </Card>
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
