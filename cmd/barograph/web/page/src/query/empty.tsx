import { Remarks } from '../app/parts'
import { useSetting, utc } from '../app/settings'
import { ago, showTime } from '../app/time'
import { Icon } from '../ui/icon'
import { type Change, changed } from './change'
import './empty.css'
import { useFollowing } from './following'

/** Reason is why a part of an expression answers nothing. */
interface Reason {
  selector: string
  begin: number
  cause: string
  text: string
  last?: number
  changes?: Change[]
}

/** ofOperation are the causes whose sentences do not name the part that they are about. */
const ofOperation = ['matching', 'filter', 'range']

interface EmptyProps {
  expr: string
  region?: string
  /** In milliseconds. */
  start: number
  end: number
  onChange(expr: string): void
  /** onTime shows the time that ends there. */
  onTime?(end: number): void
}

/** Empty says why an expression has no answer, with a button for each change that may help. */
export function Empty({ expr, region, start, end, onChange, onTime }: EmptyProps) {
  useSetting(utc)
  const { data, error, warnings } = useFollowing<{ selectors: Reason[] }>(
    'api/v1/status/empty',
    { query: expr, region },
    { start: start / 1000, end: end / 1000 },
  )
  const all = data?.selectors ?? []
  const partOf = (r: Reason) => (r.selector !== expr && ofOperation.includes(r.cause) ? r.selector : undefined)

  // A typo may occur in several selectors. It is explained once, and its button corrects all of them.
  const reasons = all.filter((r) => r === all.find((other) => other.text === r.text && partOf(other) === partOf(r)))
  const changes = all.flatMap((r) => r.changes ?? [])
  const offeredBy = (r: Reason) => (r.changes ?? []).filter((c) => c === changes.find((other) => other.title === c.title))
  const corrected = ({ title }: Change) => changed(expr, ...changes.filter((c) => c.title === title))
  return (
    <div class="emptystate query-empty" role="status">
      <Icon name="search" />
      <b>No data in this time range.</b>
      {error ? <p class="dim">The reason could not be determined: {error.message}</p> : <Remarks warnings={warnings} />}
      {reasons.map((r) => (
        <div key={r.begin + r.text}>
          <p>
            {partOf(r) && <code>{r.selector}: </code>}
            {r.last ? r.text.replace(/\d{4}-\d\d-\d\d \d\d:\d\d:\d\d UTC/, `${showTime(r.last * 1000)}, ${ago(r.last * 1000)}`) : r.text}
          </p>
          <p class="row">
            {offeredBy(r).length > 0 && <span class="dim">Try</span>}
            {offeredBy(r).map((c) => (
              <button key={c.title} type="button" class="mono" title={corrected(c)} onClick={() => onChange(corrected(c))}>
                {c.title}
              </button>
            ))}
            {r.last && onTime && (
              <button type="button" onClick={() => onTime(Math.ceil(r.last ?? 0) * 1000)}>
                Go to the last sample
              </button>
            )}
            {r.cause === 'time' && !r.last && onTime && (
              <button type="button" onClick={() => onTime(Date.now())}>
                Go to now
              </button>
            )}
          </p>
        </div>
      ))}
    </div>
  )
}
