import type { ComponentChildren } from 'preact'
import { Facts } from '../status/facts'
import { Card } from '../ui/card'
import { Badge } from '../ui/marks'
import type { Following } from './nodes'
import { activeSites, type SiteRow } from './sites'
import { showBackfill } from './standby'

/** ActiveSites shows both active sites, and which one notifies. It shows nothing on any other kind of site. */
export function ActiveSites({ following }: { following?: Following }) {
  if (!following?.active) return null
  const rows = activeSites(following, following.active).map((site): [string, ComponentChildren] => [
    site.name,
    <Site key={site.name} site={site} />,
  ])
  if (following.owedSeconds > 0) rows.push(['To copy or compare', showBackfill(following.owedSeconds)])
  return (
    <Card title="Active sites">
      <Facts label="Active sites" rows={rows} />
    </Card>
  )
}

function Site({ site }: { site: SiteRow }) {
  return (
    <>
      {site.role && <b>{site.role === 'primary' ? 'Primary' : 'Secondary'} </b>}
      <Badge tone={site.tone}>{site.state}</Badge>
      <div>
        <span class="dim">Notifications:</span> {site.notifications}
      </div>
      {site.address && <div class="dim">{site.address}</div>}
      {site.error && <div class="bad">{site.error}</div>}
    </>
  )
}
