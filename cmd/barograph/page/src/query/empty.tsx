import { useAsk } from '../app/asked'
import { useSetting, utc } from '../app/settings'
import { ago, showTime } from '../app/time'
import { Icon } from '../ui/icon'
import { type Change, changed } from './change'
import './empty.css'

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
  const { data, error, loading } = useAsk<{ selectors: Reason[] }>('api/v1/status/empty', { query: expr, region, start: start / 1000, end: end / 1000 })
  const reasons = data?.selectors ?? []
  return (
    <div class="emptystate query-empty" role="status">
      <Icon name="search" />
      <b>No data in this time range.</b>
      {error && !loading && <p class="dim">The reason could not be determined: {error.message}</p>}
      {reasons.map((r) => (
        <div key={r.begin + r.text}>
          <p>
            {r.selector !== expr && ofOperation.includes(r.cause) && <code>{r.selector}: </code>}
            {r.last ? r.text.replace(/\d{4}-\d\d-\d\d \d\d:\d\d:\d\d UTC/, `${showTime(r.last * 1000)}, ${ago(r.last * 1000)}`) : r.text}
          </p>
          <p class="row">
            {!!r.changes?.length && <span class="dim">Try</span>}
            {r.changes?.map((c) => (
              <button type="button" class="mono" title={changed(expr, c)} onClick={() => onChange(changed(expr, c))}>
                {c.title}
              </button>
            ))}
            {r.last && onTime && (
              <button type="button" onClick={() => onTime(Math.ceil(r.last!) * 1000)}>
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
