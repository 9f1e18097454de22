import type { Tone } from '../ui/marks'
import type { Active, Following, OtherSite } from './nodes'

/** Role is what a site with barograph.follow is. A promoted standby has none of these roles, like a site that follows nothing. */
export type Role = 'standby' | 'primary' | 'secondary'

export function roleOf(following?: Following): Role | undefined {
  if (following?.active) return following.promoted ? 'primary' : 'secondary'
  return following && !following.promoted ? 'standby' : undefined
}

/** SiteRow describes one of two active sites. */
export interface SiteRow {
  name: string
  address?: string
  /** It is missing if the site does not respond. */
  role?: Role
  state: string
  tone: Tone
  notifications: string
  error?: string
}

const disabled = 'Disabled'
const first = 'Notifies first'
const everything = 'Sends everything'
const waitsFor = (isPrimary: boolean) => `Sends what the ${isPrimary ? 'primary' : 'other site'} has not sent within a minute`

/** partnerOf picks the other site of the pair, since standbys may respond too. */
const partnerOf = ({ sites = [] }: Following): OtherSite | undefined =>
  sites.find((site) => site.primary && !site.drill) ?? sites.find((site) => site.active)

/** activeSites returns this site and then the other one, as this node sees them. */
export function activeSites(following: Following, active: Active): [SiteRow, SiteRow] {
  const other = partnerOf(following)
  return [thisSite(following, active, other), other ? respondingSite(following, active, other) : missingSite(following, active)]
}

function thisSite(following: Following, active: Active, other?: OtherSite): SiteRow {
  const role = roleOf(following)
  const notifications = ownNotifications(following, active, other)
  if (following.phase) return { name: 'This site', role, notifications, state: 'changing roles', tone: 'info' }
  if (active.unfilled) return { name: 'This site', role, notifications, state: 'filling holes', tone: 'info' }
  return { name: 'This site', role, notifications, state: 'up', tone: 'good' }
}

function ownNotifications({ promoted }: Following, active: Active, other?: OtherSite): string {
  if (active.silent) return disabled
  if (!active.notifies) return waitsFor(!!other?.primary && !promoted)
  if (!other || active.otherDown) return promoted ? everything : `${everything} while the primary is gone`
  return other.silent || !other.active ? everything : first
}

function respondingSite(following: Following, active: Active, other: OtherSite): SiteRow {
  const site = { name: other.name || 'Other site', address: other.url, role: other.primary ? 'primary' : 'secondary' } as const
  if (active.otherDown?.stalled)
    return { ...site, state: 'evaluates no rules', tone: 'bad', notifications: other.silent ? disabled : 'Unknown' }

  const notifications = otherNotifications(following, active, other)
  if (!other.active) return { ...site, notifications, state: 'not in active mode', tone: 'warn' }
  if (!other.reaches) return { ...site, notifications, state: 'does not reach this site', tone: 'warn' }
  return { ...site, notifications, state: 'up', tone: 'good' }
}

function otherNotifications({ promoted }: Following, active: Active, other: OtherSite): string {
  if (other.silent) return disabled
  if (!other.active || !other.reaches || active.silent) return everything
  // A site always waits for a primary, so two primaries wait for each other.
  return promoted || active.notifies ? waitsFor(!!promoted && !other.primary) : first
}

/** missingSite may still be running and notifying, since only the link may be broken. */
function missingSite({ follows }: Following, { otherDown }: Active): SiteRow {
  const site = { name: 'Other site', address: follows?.join(', '), notifications: 'Unknown' }
  return otherDown
    ? { ...site, state: 'unreachable', tone: 'bad', error: otherDown.error }
    : { ...site, state: 'no response yet', tone: 'warn' }
}
