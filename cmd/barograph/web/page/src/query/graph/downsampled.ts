import { showSpan } from '../../app/time'
import type { User } from '../../app/user'
import type { Shade } from '../../chart/sheet'

const day = 86400e3

/**
 * downsampled returns the part of a graph from start on that the retention keeps only in downsampled form, if there is one. A UTC day is
 * due 24 hours after all of it has become older than the raw retention.
 */
export function downsampled(retention: User['retention'], start: number, now: number): Shade | undefined {
  const { rawSeconds = 0, tiers = [] } = retention ?? {}
  const end = Math.floor((now - rawSeconds * 1000 - day) / day) * day
  const [finest] = tiers
  if (!finest || end <= start) return undefined
  // Coarser tiers take over a month at a time, so their edges are not drawn.
  const coarser = tiers.length > 1 && start < now - finest.seconds * 1000
  return { start, end, label: `Downsampled to ${showSpan(finest.resolutionSeconds * 1000)}${coarser ? ' or coarser' : ''}` }
}
