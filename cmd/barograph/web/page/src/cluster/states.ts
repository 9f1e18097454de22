import type { Role } from './sites'

// A primary does not know how often a standby polls it, so this allows for five times the default interval.
const maxSilence = 5 * 60_000

/** standbyState sums up what a standby said in its last request. One that has not reported any progress is only known to be connected. */
export function standbyState(s: { lastSeen: string; until?: string; backlogSeconds: number }, now: number): string {
  if (now - Date.parse(s.lastSeen) > maxSilence) return 'no recent contact'
  if (!s.until) return 'connected'
  return s.backlogSeconds > 0 ? 'backfilling' : 'following'
}

/** backupState sums up the backups. The nodes decide whether they are late. */
export function backupState(b: { lastComplete?: string; lastError?: string; backlogSeconds: number }, late: boolean): string {
  if (b.lastError) return 'failing'
  if (late) return 'late'
  if (b.backlogSeconds > 0) return 'backfilling'
  return b.lastComplete ? 'up to date' : 'pending'
}

/** destinationState names the state of a remote write destination. The API says "standby" on every site that leaves sending to its primary. */
export const destinationState = (state: string, role?: Role): string =>
  state === 'standby' && role === 'secondary' ? 'left to the primary' : state
