import { useEffect, useMemo, useState } from 'preact/hooks'
import { type Asked, useAsk } from '../app/asked'
import { Loaded } from '../app/parts'
import { go, hrefTo, usePlace } from '../app/place'
import { Card, EmptyState, Loading, Stat } from '../ui/card'
import { Segmented } from '../ui/controls'
import { Icon } from '../ui/icon'
import { count } from './amounts'
import './cardinality.css'
import { type Compared, type Count, compare, dayOf, difference, grown, isDay, narrowed, type Ranked } from './ranking'
import { Usage } from './usage'

interface Stats {
  headStats: { numSeries: number; numLabelPairs: number }
  seriesCountByMetricName: Ranked[]
  labelValueCountByLabelName: Ranked[]
  seriesCountByLabelValuePair: Ranked[]
}

type Sort = 'series' | 'change'

// The number of lines that are requested for each ranking. What has changed most may be far down, so that order takes all that a node sends.
const limits: Record<Sort, number> = { series: 1000, change: 50_000 }
// The number of rows that a ranking shows at first, and that each click adds.
const [firstRows, moreRows] = [10, 20]

const sorts = [
  { value: 'series', text: 'Largest' },
  { value: 'change', text: 'Most changed' },
]

const page = 'tsdb-status'

const views = [
  { value: '', text: 'Series' },
  { value: 'usage', text: 'Usage' },
]

/** Cardinality shows where the series are, and which of them nobody reads. */
export function Cardinality() {
  const usage = usePlace().params.get('view') === 'usage'
  return (
    <div class="stack">
      <div class="row">
        <Segmented label="View" options={views} value={usage ? 'usage' : ''} onChange={(view) => go(page, view ? { view } : {})} />
      </div>
      {usage ? <Usage /> : <Rankings />}
    </div>
  )
}

/** Rankings ranks metrics and labels by how many series they have, beside the day before. A click narrows by a line. */
function Rankings() {
  const { params } = usePlace()
  const match = params.get('match') ?? ''
  const today = dayOf(Date.now())
  const day = params.get('day') || today // The node says what is wrong with an invalid one.
  const sort = params.get('sort') === 'change' ? 'change' : 'series'
  const of = (day: string) => ({ day, limit: limits[sort], 'match[]': match || undefined })
  const now = useAsk<Stats>('api/v1/status/tsdb', of(day))
  const dayBefore = now.data && isDay(day) ? dayOf(Date.parse(day), -1) : undefined
  const before = useAsk<Stats>(dayBefore && 'api/v1/status/tsdb', of(dayBefore ?? ''))
  const obstacle = whyNotComparable(now, before)
  // Against a day without series, everything would count as growth.
  const baseline = !obstacle && before.data?.headStats.numSeries ? before.data : undefined
  const link = (change: { match?: string; day?: string; sort?: string }) => {
    const all = { match, day: day === today ? '' : day, sort: sort === 'series' ? '' : sort, ...change }
    return Object.fromEntries(Object.entries(all).filter(([, v]) => v))
  }
  const [text, setText] = useState(match)
  useEffect(() => setText(match), [match])
  return (
    <div class="stack">
      <form
        class="card row cardinality-filter"
        onSubmit={(e) => {
          e.preventDefault()
          go(page, link({ match: text.trim() }))
        }}
      >
        <input class="search mono" aria-label="Selector" placeholder='Selector, such as {job="api"}' value={text} spellcheck={false} autocomplete="off" onInput={(e) => setText(e.currentTarget.value)} />
        <button type="submit">Apply</button>
        {match && (
          <a class="button plain" href={hrefTo(page, link({ match: '' }))}>
            Clear
          </a>
        )}
        <Day day={day} today={today} onChange={(day) => go(page, link({ day }))} />
        <Segmented label="Order" options={sorts} value={sort} onChange={(sort) => go(page, link({ sort: sort === 'series' ? '' : sort }), true)} />
      </form>
      <Loaded asked={now}>
        {(stats) => (
          <>
            {obstacle && <p class="notice warn">{obstacle}{sort === 'change' && ' The largest come first instead.'}</p>}
            <Totals now={stats} before={baseline} when={day === today ? 'So far today (UTC)' : `On ${day} (UTC)`} />
            {stats.headStats.numSeries === 0 && !before.data?.headStats.numSeries ? (
              <Card>
                <EmptyState icon="search" title={match ? 'No series match this selector on this day.' : 'There are no series on this day.'}>
                  {match ? 'Clear the selector, or choose another day.' : 'Choose another day.'}
                </EmptyState>
              </Card>
            ) : sort === 'change' && before.loading ? (
              <Loading />
            ) : (
              <div class="grid cardinality">
                <Ranking title="Metric" heading="Series by metric" unit="Series" now={stats.seriesCountByMetricName} before={baseline?.seriesCountByMetricName} sort={sort} to={(name) => hrefTo(page, link({ match: narrowed(match, '__name__', name) }))} />
                <Ranking
                  title="Label"
                  heading="Series by label pair"
                  unit="Series"
                  now={stats.seriesCountByLabelValuePair}
                  before={baseline?.seriesCountByLabelValuePair}
                  sort={sort}
                  to={(name) => hrefTo(page, link({ match: narrowed(match, name.slice(0, name.indexOf('=')), name.slice(name.indexOf('=') + 1)) }))}
                />
                <Ranking title="Label name" heading="Values by label name" unit="Values" now={stats.labelValueCountByLabelName} before={baseline?.labelValueCountByLabelName} sort={sort} to={(name) => hrefTo(page, link({ match: narrowed(match, name, '', false) }))} />
              </div>
            )}
          </>
        )}
      </Loaded>
    </div>
  )
}

/** whyNotComparable says why a comparison of two days would show changes that have not happened. */
function whyNotComparable(now: Asked<Stats>, before: Asked<Stats>): string | undefined {
  if (before.error) return `The previous day could not be loaded: ${before.error.message}`
  if (now.warnings?.length) return 'These figures are incomplete, so they are not compared with the previous day.'
  if (before.warnings?.length) return `The figures of the previous day are incomplete: ${before.warnings.join('; ')}`
  return undefined
}

/** Day chooses a day. It is a text field because a date field does not show ISO dates in most locales. */
function Day({ day, today, onChange }: { day: string; today: string; onChange(day: string): void }) {
  const [text, setText] = useState(day)
  useEffect(() => setText(day), [day])
  const valid = (typed: string) => isDay(typed) && typed <= today
  const type = (typed: string) => {
    setText(typed)
    if (valid(typed)) onChange(typed)
  }
  return (
    <div class="joined cardinality-day">
      <button type="button" class="square" aria-label="Previous day" disabled={!isDay(day)} onClick={() => onChange(dayOf(Date.parse(day), -1))}>
        <Icon name="left" />
      </button>
      <input aria-label="Day (UTC)" placeholder="YYYY-MM-DD" value={text} aria-invalid={!valid(text)} onInput={(e) => type(e.currentTarget.value)} onBlur={() => setText(day)} />
      <button type="button" class="square" aria-label="Next day" disabled={!isDay(day) || day >= today} onClick={() => onChange(dayOf(Date.parse(day), 1))}>
        <Icon name="right" />
      </button>
    </div>
  )
}

function Totals({ now, before, when }: { now: Stats; before?: Stats; when: string }) {
  const { numSeries, numLabelPairs } = now.headStats
  const metrics = now.labelValueCountByLabelName.find((r) => r.name === '__name__')?.value ?? now.seriesCountByMetricName.length
  return (
    <div class="grid cardinality-totals">
      <Stat label="Series" value={count(numSeries)}>
        {when}
      </Stat>
      <Stat label="Metrics" value={count(metrics)}>
        Distinct names
      </Stat>
      <Stat label="Label pairs" value={count(numLabelPairs)}>
        Distinct name=value pairs
      </Stat>
      {before && (
        <Stat label="Change" value={signed(numSeries - before.headStats.numSeries)}>
          From {count(before.headStats.numSeries)} the day before
        </Stat>
      )}
    </div>
  )
}

interface RankingProps {
  heading: string
  title: string
  unit: string
  now: Ranked[]
  before?: Ranked[]
  sort: Sort
  to: (name: string) => string
}

function Ranking({ heading, title, unit, now, before, sort, to }: RankingProps) {
  const [shown, show] = useState(firstRows)
  const ranked = useMemo(() => {
    const all = compare(now, before, limits[sort]).filter((r) => !r.name.startsWith('__name__='))
    return sort === 'change' ? grown(all) : all
  }, [now, before, sort])
  const lines = ranked.slice(0, shown)
  const size = (r: Compared) => (sort === 'change' && before ? Math.abs(difference(r)) : r.now.value)
  const largest = Math.max(1, ...lines.map(size))
  return (
    <Card title={heading}>
      <table class="wide" aria-label={heading}>
        <thead>
          <tr>
            <th>{title}</th>
            <th class="number">{unit}</th>
            {before && <th class="number">Day before</th>}
            {before && <th class="number">Change</th>}
          </tr>
        </thead>
        <tbody>
          {lines.map((r) => (
            <tr key={r.name}>
              <td style={{ '--share': `${(100 * size(r)) / largest}%` }}>
                <a href={to(r.name)}>{r.name.split(/(?<=_)/).map((word) => [word, <wbr />])}</a>
              </td>
              <td class="number">{showCount(r.now)}</td>
              {r.before && <td class="number dim">{showCount(r.before)}</td>}
              {r.before && <td class={`number ${surged(r) ? 'warn' : 'dim'}`}>{showChange(r)}</td>}
            </tr>
          ))}
        </tbody>
      </table>
      {ranked.length > shown && (
        <button type="button" class="small cardinality-more" aria-label={`Show more: ${heading}`} onClick={() => show(shown + moreRows)}>
          Show more
        </button>
      )}
    </Card>
  )
}

/** surged reports whether growth deserves attention: by a fifth, and by more than a handful. */
const surged = (r: Compared) => difference(r) >= Math.max(10, (r.before?.value ?? 0) / 5)

const showCount = ({ value, atMost }: Count) => (atMost ? '≤\u00a0' : '') + count(value)

function showChange(r: Compared): string {
  const change = difference(r)
  if (!r.now.atMost && !r.before?.atMost) return signed(change)
  return change ? `${change > 0 ? '≥' : '≤'}\u00a0${signed(change)}` : 'unknown'
}

const signed = (n: number) => (n > 0 ? '+' : n < 0 ? '−' : '') + count(Math.abs(n))
