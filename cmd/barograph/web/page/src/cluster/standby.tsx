import { useSetting, utc } from '../app/settings'
import { showSpan, showTime } from '../app/time'
import { Facts } from '../status/facts'
import type { Following } from './nodes'

/** showLag writes a number of seconds in their two largest units. */
export const showLag = (seconds: number): string => showSpan(Math.max(0, Math.round(seconds)) * 1000, 2)

/** showBackfill says how much older data remains to be copied. It is a length of history, not an estimate of the time needed. */
export const showBackfill = (seconds: number): string => (seconds > 0 ? `${showLag(seconds)} of history left` : 'Complete')

/** lagOf returns how many seconds a standby is behind its primary, once it has completed a round. */
export function lagOf({ until }: Following): number | undefined {
  const ms = Date.parse(until ?? '')
  return ms > 0 ? (Date.now() - ms) / 1000 : undefined
}

function primaryState({ phase, primaryDown, sites }: Following): string {
  if (phase) return `A switch is under way: ${phase.replace('-', ' ')}`
  if (primaryDown?.stalled) return 'Evaluates no rules'
  return sites?.some((site) => site.primary && !site.drill) ? 'Responding' : 'Not responding'
}

/** StandbyFacts says what this standby follows, and how far it has got. */
export function StandbyFacts({ following }: { following: Following }) {
  useSetting(utc)
  const lag = lagOf(following)
  return (
    <Facts
      label="Standby"
      rows={[
        ['Primary region', following.region || 'Unnamed'],
        ['Primary site', primaryState(following)],
        ['Follows', following.follows?.join(', ') || '–'],
        [
          'Lag',
          lag === undefined
            ? 'The first round has not finished yet.'
            : `${showLag(lag)} (samples up to ${showTime(Date.parse(following.until ?? ''))})`,
        ],
        ['Backfill', lag === undefined ? 'Not started' : showBackfill(following.owedSeconds)],
      ]}
    />
  )
}
