import type { ComponentChildren } from 'preact'
import { useContext } from 'preact/hooks'
import { useAsk } from '../app/asked'
import { Failure, Loaded } from '../app/parts'
import { hrefTo } from '../app/place'
import { useSetting, utc } from '../app/settings'
import { ago, showTime } from '../app/time'
import { user } from '../app/user'
import { Facts } from '../status/facts'
import { nodeUrl, Snippet } from '../status/snippet'
import { Card, Certainty, EmptyState } from '../ui/card'
import { Badge, type Tone } from '../ui/marks'
import { format } from '../units/units'
import { ActiveSites } from './active'
import './cluster.css'
import { useNodes } from './living'
import { useProblems } from './problemlist'
import { type Role, roleOf } from './sites'
import { StandbyFacts, showBackfill, showLag } from './standby'
import { backupState, destinationState, standbyState } from './states'

/** Link is the connection to another region or to its standby. */
interface Link {
  urls: string[]
  state: 'up' | 'down' | 'unknown'
  /** It is set for one of two active sites. */
  active?: boolean
  latencySeconds?: number
  downSince?: string
  lastError?: string
}

interface Standby {
  name: string
  lastSeen: string
  until?: string
  lagSeconds?: number
  backlogSeconds: number
}

interface Backup {
  destination: string
  intervalSeconds: number
  lastComplete?: string
  backlogSeconds: number
  lastError?: string
}

interface Status {
  regions: (Link & { name: string; standby?: Link })[]
  standbys: Standby[]
  backup?: Backup
}

interface Destination {
  name: string
  url: string
  state: string
  lagSeconds: number
  lastError: string
  lastRejection: string
}

const refreshInterval = 5000

const tones: Record<string, Tone> = {
  up: 'good',
  down: 'bad',
  sending: 'good',
  waiting: 'warn',
  failing: 'bad',
  unusable: 'bad',
  following: 'good',
  backfilling: 'info',
  'no recent contact': 'warn',
  'up to date': 'good',
  late: 'warn',
}

/** Replication shows where else the samples are: in another active site, standbys, backups, remote write destinations and other regions. */
export function Replication() {
  useSetting(utc)
  const status = useAsk<Status>('api/v1/status/replication', {}, refreshInterval)
  const remote = useAsk<{ destinations: Destination[] }>('api/v1/status/remote_write', {}, refreshInterval)
  const nodes = useNodes(refreshInterval)
  const following = nodes.data?.copy
  const role = roleOf(nodes.last?.copy)
  // What the cards say depends on the site's role.
  if (nodes.last === undefined && (nodes.loading || nodes.error)) return <Loaded asked={nodes}>{() => null}</Loaded>
  return (
    <div class="stack">
      {!status.error && <Failure error={nodes.error} />}
      <ActiveSites following={following} />
      {following && role === 'standby' && (
        <Card title="This standby" actions={<ProblemLink id="standby-lags" text="lagging" />}>
          <StandbyFacts following={following} />
        </Card>
      )}
      <Loaded asked={status}>
        {({ regions, standbys, backup }) => (
          <div class="grid status-cards replication-cards">
            <Card title="Regions">
              <Regions regions={regions} />
            </Card>
            {(!role || standbys.length > 0) && (
              <Card title="Standbys">
                <Standbys standbys={standbys} />
              </Card>
            )}
            <Card title="Backups" actions={backup && <ProblemLink id="backup-late" text="late" />}>
              <Backups backup={backup} role={role} />
            </Card>
            <Card title="Remote write" actions={<ProblemLink id="remote-write-late" text="late" />}>
              <Loaded asked={remote}>{({ destinations }) => <Destinations destinations={destinations} role={role} />}</Loaded>
            </Card>
          </div>
        )}
      </Loaded>
    </div>
  )
}

/** ProblemLink is shown while the cluster reports a problem. The nodes decide what counts as late. */
function ProblemLink({ id, text }: { id: string; text: string }) {
  const problem = useProblems().data?.find((p) => p.id === id)
  if (!problem) return null
  return (
    <>
      <Badge tone={problem.severity === 'critical' ? 'bad' : 'warn'}>{text}</Badge>
      <a href={hrefTo('problems')}>Details</a>
    </>
  )
}

function StateBadge({ state }: { state: string }) {
  return <Badge tone={tones[state]}>{state}</Badge>
}

/** Setup stands in for a feature that is not in use. */
function Setup({ title, example, children }: { title: string; example: string; children: ComponentChildren }) {
  if (useContext(Certainty) !== 'certain') return <EmptyState icon="info" title={title} />
  return (
    <>
      <p class="dim">
        {title} {children}
      </p>
      <Snippet text={example} label="the configuration" />
    </>
  )
}

function Listing({ label, columns, children }: { label: string; columns: string[]; children: ComponentChildren }) {
  return (
    <table class="listing" aria-label={label}>
      <thead>
        <tr>
          {columns.map((c) => (
            <th key={c}>{c}</th>
          ))}
        </tr>
      </thead>
      <tbody>{children}</tbody>
    </table>
  )
}

/** Name is the first cell of a row: a name, its addresses, and its errors. */
function Name({ name, address, errors = [] }: { name: string; address?: string; errors?: (string | undefined)[] }) {
  return (
    <td class="listing-text">
      <b>{name}</b>
      {address && <div class="listing-detail dim">{address}</div>}
      {errors.filter(Boolean).map((e) => (
        <div key={e} class="listing-detail bad">
          {e}
        </div>
      ))}
    </td>
  )
}

function Regions({ regions }: { regions: Status['regions'] }) {
  if (regions.length === 0)
    return (
      <Setup
        title="No other regions are configured."
        example={'barograph:\n  regions:\n    - name: us-east\n      urls: [https://us-1:11013]'}
      >
        List them in the configuration file to query all of them from here.
      </Setup>
    )
  const row = (name: string, link: Link) => (
    <tr key={name}>
      <Name name={name} address={link.urls.join(', ')} errors={[link.state === 'up' ? '' : link.lastError]} />
      <td>
        <Badge tone={tones[link.state]}>{link.state}</Badge>
        {link.downSince && <span class="dim"> for {showLag((Date.now() - Date.parse(link.downSince)) / 1000)}</span>}
      </td>
      <td data-name="Latency">{link.state === 'up' && link.latencySeconds !== undefined ? format(link.latencySeconds, 's') : '–'}</td>
    </tr>
  )
  return (
    <Listing label="Regions" columns={['Region', 'State', 'Latency']}>
      {regions.flatMap((r) =>
        r.standby?.active
          ? [row(`${r.name}, first site`, r), row(`${r.name}, second site`, r.standby)]
          : [row(r.name, r), r.standby && row(`Standby of ${r.name}`, r.standby)],
      )}
    </Listing>
  )
}

function Standbys({ standbys }: { standbys: Standby[] }) {
  if (standbys.length === 0)
    return (
      <Setup title="No standby is following this region." example={`barograph:\n  follow:\n    urls: [${JSON.stringify(nodeUrl)}]`}>
        To replicate it for disaster recovery, start another node or cluster with this configuration
        {user.site?.region && (
          <>
            {' '}
            and <code>--cluster.region={user.site.region}</code>
          </>
        )}
        .
      </Setup>
    )
  return (
    <>
      <p class="dim">Standbys report their progress with each request, so these figures can be one polling interval old.</p>
      <Listing label="Standbys" columns={['Standby', 'State', 'Lag', 'Backfill']}>
        {standbys.map((s) => (
          <tr key={s.name}>
            <Name name={s.name} address={`Last contact ${ago(Date.parse(s.lastSeen))}`} />
            <td>
              <StateBadge state={standbyState(s, Date.now())} />
            </td>
            <td data-name="Lag" title={s.until && `Samples up to ${showTime(Date.parse(s.until))}`}>
              {s.lagSeconds === undefined ? 'unknown' : showLag(s.lagSeconds)}
            </td>
            <td data-name="Backfill">{s.until ? showBackfill(s.backlogSeconds) : 'unknown'}</td>
          </tr>
        ))}
      </Listing>
    </>
  )
}

function Backups({ backup, role }: { backup?: Backup; role?: Role }) {
  const late = !!useProblems().data?.some((p) => p.id === 'backup-late')
  if (role === 'standby') return <p class="dim">A standby makes no backups until it is promoted.</p>
  if (role === 'secondary') return <p class="dim">The primary makes the backups. This site takes over if it is promoted.</p>
  if (!backup)
    return (
      <Setup title="Backups are not configured." example={'barograph:\n  backup:\n    url: s3://backups/prod'}>
        Name an S3 bucket or a shared directory in the configuration file.
      </Setup>
    )
  const last = Date.parse(backup.lastComplete ?? '')
  return (
    <>
      {backup.lastError && <p class="notice bad">{backup.lastError}</p>}
      <Facts
        label="Backups"
        rows={[
          ['State', <StateBadge key="state" state={backupState(backup, late)} />],
          ['Destination', backup.destination],
          ['Last complete backup', last > 0 ? `${showTime(last)} (${ago(last)})` : 'None yet'],
          ['Interval', showLag(backup.intervalSeconds)],
          ['Backfill', last > 0 || backup.backlogSeconds > 0 ? showBackfill(backup.backlogSeconds) : '–'],
        ]}
      />
    </>
  )
}

function Destinations({ destinations, role }: { destinations: Destination[]; role?: Role }) {
  if (destinations.length === 0)
    return (
      <Setup title="No destinations are configured." example={'remote_write:\n  - url: https://metrics.example.org/api/v1/write'}>
        Add one to the configuration file to forward new samples to another system.
      </Setup>
    )
  return (
    <Listing label="Remote write destinations" columns={['Destination', 'State', 'Lag']}>
      {destinations.map((d) => (
        <tr key={d.name}>
          <Name name={d.name} address={d.url} errors={[d.lastError, d.lastRejection && `Last rejection: ${d.lastRejection}`]} />
          <td>
            <StateBadge state={destinationState(d.state, role)} />
          </td>
          <td data-name="Lag">{d.state === 'disabled' || d.state === 'standby' ? '–' : showLag(d.lagSeconds)}</td>
        </tr>
      ))}
    </Listing>
  )
}
