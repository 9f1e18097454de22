import { Loaded } from '../app/parts'
import { useSetting, utc } from '../app/settings'
import { showSpan, showTime } from '../app/time'
import { count } from '../explore/amounts'
import { showBytes, showBytesOf } from '../status/bytes'
import { plural } from '../status/plural'
import { Card, Stat } from '../ui/card'
import { Icon } from '../ui/icon'
import { Badge } from '../ui/marks'
import { useNodes } from './living'
import { aheadOf, byZone, diskOf, fails, isLive, meaning, members, memoryOf, type Node, type Nodes, pageOf, stateOf, totalUsage, type Usage, workOf } from './nodes'
import { nearlyFull, percentUsed, UsageBar, UsageMeter } from './usage'
import './cluster.css'

const every = 3000

/** Cluster shows how each node does. */
export function Cluster() {
  const asked = useNodes(every)
  return (
    <div class="stack">
      <Loaded asked={asked}>{(data) => <Details data={data} current={!asked.error} />}</Loaded>
    </div>
  )
}

function Details({ data, current }: { data: Nodes; current: boolean }) {
  useSetting(utc)
  const { text, tone } = meaning(data)
  const zones = byZone(data.nodes)
  const busy = data.nodes.some((n) => workOf(n, data).length > 0)
  return (
    <>
      {current && <Summary all={data} />}
      <Card title="Nodes" actions={current && data.upgrade && <span class="dim">{rollbackText(data.upgrade)}</span>}>
        {current && (
          <p class="cluster-meaning">
            <span class={tone === 'info' ? 'dim' : tone}>
              <Icon name={tone === 'good' ? 'check' : tone === 'info' ? 'info' : 'alert'} />
            </span>
            {text}
          </p>
        )}
        <table class="cluster listing" aria-label="Nodes">
          <thead>
            <tr>
              <th>Node</th>
              <th>State</th>
              <th>Duration</th>
              <th class="number">Shards</th>
              <th>Disk</th>
              <th>Memory</th>
              <th>Clock</th>
              <th>Version</th>
              {busy && <th>Moves and repairs</th>}
            </tr>
          </thead>
          {zones.map((zone) => (
            <tbody key={zone.name}>
              {(zone.name || zones.length > 1) && <Zone name={zone.name} nodes={zone.nodes} all={data} columns={busy ? 9 : 8} />}
              {zone.nodes.map((n) => (
                <Row key={n.id} node={n} all={data} busy={busy} />
              ))}
            </tbody>
          ))}
        </table>
      </Card>
    </>
  )
}

function rollbackText({ version, finalized }: NonNullable<Nodes['upgrade']>): string {
  return finalized ? `No rollback below ${version}` : `Can roll back to ${version}`
}

function Summary({ all }: { all: Nodes }) {
  const nodes = members(all.nodes)
  const down = nodes.filter((n) => !isLive(n)).map((n) => n.name)
  const zones = new Set(nodes.map((n) => n.zone).filter(Boolean)).size
  const unavailable = Math.max(all.unwritable, all.unreadable)
  const moving = all.moving + all.waiting
  const shards = [unavailable && `${unavailable} unavailable`, all.thin && `${all.thin} under-replicated`, moving && `${moving} moving`].filter(Boolean)
  return (
    <div class="grid cluster-summary">
      <Stat label="Live nodes" value={`${nodes.length - down.length} of ${nodes.length}`} tone={down.length > 0 ? 'bad' : undefined}>
        {down.length > 0 ? `Down: ${down.slice(0, 3).join(', ')}${down.length > 3 ? ` and ${down.length - 3} more` : ''}` : !all.cluster ? 'Standalone' : zones ? `In ${plural(zones, 'zone')}` : 'No zones'}
      </Stat>
      {all.cluster && (
        <Stat label="Shards" value={count(all.shards)} tone={unavailable ? 'bad' : all.thin ? 'warn' : undefined}>
          {shards.join(', ') || `Replication factor ${all.replicationFactor}`}
        </Stat>
      )}
      <Total label="Disk used" nodes={nodes} of={diskOf} />
      <Total label="Memory used" nodes={nodes} of={memoryOf} />
    </div>
  )
}

function Total({ label, nodes, of }: { label: string; nodes: Node[]; of: (n: Node) => Usage | undefined }) {
  const usage = totalUsage(nodes, of)
  if (!usage) return <Stat label={label} value="–" />
  const full = nearlyFull(nodes, of)
  const value = usage.total ? (
    <>
      {percentUsed(usage)} <small>{showBytesOf(usage.used, usage.total)}</small>
    </>
  ) : (
    showBytes(usage.used)
  )
  return (
    <Stat label={label} value={value} tone={full?.tone}>
      {usage.total ? <UsageMeter label={label} usage={usage} /> : 'No limit'}
      {usage.total > 0 && full?.text}
    </Stat>
  )
}

function Zone({ name, nodes, all, columns }: { name: string; nodes: Node[]; all: Nodes; columns: number }) {
  const needed = fails(all.zones?.filter((z) => z.name === name) ?? [])
  return (
    <tr class="cluster-zone">
      <th scope="rowgroup" colSpan={columns}>
        <b>{name ? `Zone ${name}` : 'No zone'}</b> {nodes.filter(isLive).length} of {plural(members(nodes).length, 'node')} alive
        {needed && ` · required for ${needed}`}
      </th>
    </tr>
  )
}

function Row({ node: n, all, busy }: { node: Node; all: Nodes; busy: boolean }) {
  const state = stateOf(n)
  const lives = isLive(n)
  const href = lives && pageOf(n, 'cluster')
  // Of a node that lives it is since when it runs; nobody knows since when one drains.
  const since = state.tone === 'warn' ? NaN : Date.parse((lives && n.started) || n.since)
  const ahead = aheadOf(n, all.nodes)
  const roles = [n.id === all.self && all.nodes.length > 1 && 'this node', n.id === all.leader && 'leader'].filter(Boolean)
  return (
    <tr>
      <td class="listing-name">
        {href ? <a href={href}>{n.name}</a> : n.name} {roles.length > 0 && <span class="dim">{roles.join(', ')}</span>}
      </td>
      <td>
        <Badge tone={state.tone}>{state.text}</Badge>
      </td>
      <td title={since > 0 ? 'since ' + showTime(since) : ''}>{since > 0 ? showSpan(Math.max(0, Date.now() - since - ((Date.now() - since) % 1000)), 2) : '–'}</td>
      <td class="number" data-name="Shards">
        {all.cluster ? n.replicas : 'all'}
      </td>
      <td data-name="Disk" class="listing-usage">
        <UsageBar label={`Disk of ${n.name}`} usage={diskOf(n)} />
      </td>
      <td data-name="Memory" class="listing-usage">
        <UsageBar label={`Memory of ${n.name}`} usage={memoryOf(n)} />
      </td>
      <td data-name="Clock" class={n.clock?.wrong ? 'bad' : ''}>
        {all.nodes.length === 1 || !lives ? '–' : ahead === undefined ? 'unknown' : Math.abs(ahead) < 0.5 ? 'in sync' : `${showSpan(Math.abs(ahead) * 1000, 2)} ${ahead > 0 ? 'ahead' : 'behind'}`}
      </td>
      <td data-name="Version">{n.software || 'unknown'}</td>
      {busy && (
        <td class="listing-text">
          {workOf(n, all).map((w) => (
            <div key={w}>{w}</div>
          ))}
        </td>
      )}
    </tr>
  )
}
