import type { ComponentChildren } from 'preact'
import { useEffect, useMemo, useRef } from 'preact/hooks'
import type { Params } from '../app/api'
import { type Asked, useAsk } from '../app/asked'
import { Loaded } from '../app/parts'
import { hrefTo } from '../app/place'
import { showSpan } from '../app/time'
import { user } from '../app/user'
import { diskOf, meaning, members, memoryOf, type Nodes, ordered, stateOf } from '../cluster/nodes'
import { useProblems } from '../cluster/problemlist'
import { problemTones } from '../cluster/problems'
import { UsageBar } from '../cluster/usage'
import { count } from '../explore/amounts'
import { ruleKey } from '../notifications/api'
import { useFiring } from '../notifications/parts'
import type { Alert } from '../rules/groups'
import { severityTone } from '../rules/marks'
import { Facts } from '../status/facts'
import type { Targets } from '../targets/list'
import { Card, EmptyState } from '../ui/card'
import { Badge, Meter } from '../ui/marks'
import { type Figures, groupFiring, noteOf } from './figures'

// A card lists this many items, and links to the rest.
const maxItems = 5
const maxMetrics = 10
const refreshInterval = 60_000

/** useList requests a list that may be long: seldom, at once when its length changes, and not at all while it is empty. */
function useList<T>(path: string, params: Params, length: number): Asked<T> {
  const asked = useAsk<T>(length > 0 ? path : undefined, params, refreshInterval)
  const before = useRef(length)
  useEffect(() => {
    if (before.current > 0 && length > 0 && before.current !== length) asked.again()
    before.current = length
  }, [length, asked.again])
  return asked
}

interface ListCardProps {
  title: string
  href: string
  class?: string
  children: ComponentChildren
}

function ListCard({ title, href, class: extra = '', children }: ListCardProps) {
  const link = (
    <a href={href} aria-label={`View all: ${title}`}>
      View all
    </a>
  )
  return (
    <Card title={title} actions={link} class={`overview-card ${extra}`}>
      {children}
    </Card>
  )
}

interface ItemProps {
  badge: ComponentChildren
  href: string
  name: string
  /** Follows the name. */
  note?: string
  detail?: string
  since?: string
}

function Item({ badge, href, name, note, detail, since }: ItemProps) {
  const age = Date.now() - Date.parse(since ?? '')
  return (
    <li>
      <span>{badge}</span>
      <span>
        <a href={href}>{name}</a> {note && <span class="dim">{note}</span>}
        {detail && (
          <span class="overview-detail" title={detail}>
            {detail}
          </span>
        )}
      </span>
      {!Number.isNaN(age) && <span class="dim number">{showSpan(Math.max(1000, age), 1)}</span>}
    </li>
  )
}

/** FiringAlerts lists the most severe alerts. */
export function FiringAlerts({ figures }: { figures: Figures }) {
  const { firing } = figures.alerts
  const asked = useList<{ alerts: Alert[] }>('api/v1/alerts', {}, firing)
  const notified = useFiring().alerts.data
  const groups = useMemo(() => {
    const muted = notified?.filter((a) => a.rule && a.status.silencedBy.length + a.status.inhibitedBy.length > 0)
    const keys = new Set(muted?.map((a) => ruleKey(undefined, a.labels, a.labelsBefore)))
    return groupFiring(asked.last?.alerts ?? [], (a) => keys.has(ruleKey(undefined, a.labels)))
  }, [asked.last, notified])
  return (
    <ListCard title="Firing alerts" href={hrefTo('alerts')} class="overview-alerts">
      {firing === 0 ? (
        <EmptyState icon="bell" title="No alerts are firing.">
          {figures.rules.rules === 0 &&
            (user.scope ? 'You have no rule groups of your own yet.' : 'Add rule_files to the configuration to define some.')}
        </EmptyState>
      ) : (
        <Loaded asked={asked}>
          {() => (
            <ul class="overview-list">
              {groups.slice(0, maxItems).map((g) => (
                <Item
                  key={`${g.name} ${g.severity}`}
                  badge={<Badge tone={g.silent < g.count ? severityTone(g.severity) : undefined}>{g.severity || 'firing'}</Badge>}
                  href={hrefTo('alerts', { search: `alertname=${JSON.stringify(g.name)}` })}
                  name={g.name}
                  note={noteOf(g)}
                  detail={g.newest.annotations.summary ?? g.newest.annotations.description}
                  since={g.newest.activeAt}
                />
              ))}
            </ul>
          )}
        </Loaded>
      )}
      {user.scope && <p class="overview-note">These are the alerts of your own rules, and of central rules in your scope.</p>}
    </ListCard>
  )
}

/** FailingTargets lists targets that are down, with their errors. */
export function FailingTargets({ targets: { up, down, unknown } }: { targets: NonNullable<Figures['targets']> }) {
  const asked = useList<Targets>('api/v1/targets', { state: 'active', exclude_discovered_labels: true }, down)
  const failing = useMemo(() => asked.last?.activeTargets.filter((t) => t.health === 'down') ?? [], [asked.last])
  return (
    <ListCard title="Failing targets" href={hrefTo('targets', down ? { health: 'down' } : {})} class="overview-targets">
      {down === 0 ? (
        <EmptyState icon="target" title={up + unknown === 0 ? 'No targets are being scraped.' : 'No targets are down.'} />
      ) : (
        <Loaded asked={asked}>
          {() => (
            <ul class="overview-list">
              {failing.slice(0, maxItems).map(({ labels, scrapePool, scrapeUrl, lastError }) => (
                <Item
                  key={JSON.stringify([scrapePool, scrapeUrl, labels])}
                  badge={<Badge tone="bad">down</Badge>}
                  href={hrefTo('targets', { pool: scrapePool, search: labels.instance ?? scrapeUrl })}
                  name={labels.instance ?? scrapeUrl}
                  note={scrapePool}
                  detail={lastError}
                />
              ))}
            </ul>
          )}
        </Loaded>
      )}
    </ListCard>
  )
}

/** ProblemList lists the most severe problems. It is only shown if there are any. */
export function ProblemList() {
  const problems = useProblems().data ?? []
  if (problems.length === 0) return null
  return (
    <ListCard title="Problems" href={hrefTo('problems')}>
      <ul class="overview-list">
        {problems.slice(0, maxItems).map((p) => (
          <Item
            key={p.id + p.node + p.text}
            badge={<Badge tone={problemTones[p.severity]}>{p.severity}</Badge>}
            href={hrefTo('problems')}
            name={p.id}
            note={p.node}
            detail={p.text}
            since={p.since}
          />
        ))}
      </ul>
    </ListCard>
  )
}

/** NodeList lists nodes, starting with dead and draining ones. */
export function NodeList({ asked }: { asked: Asked<Nodes> }) {
  const all = ordered(members(asked.last?.nodes ?? []))
  return (
    <ListCard title="Nodes" href={hrefTo('cluster')}>
      <Loaded asked={asked}>
        {(nodes) => (
          <>
            <ul class="overview-nodes">
              {all.slice(0, maxItems).map((n) => (
                <li key={n.id}>
                  <span>
                    <Badge tone={stateOf(n).tone}>{stateOf(n).text}</Badge> <b>{n.name}</b> <span class="dim">{n.zone}</span>
                  </span>
                  <UsageBar label={`Disk of ${n.name}`} name="Disk" usage={diskOf(n)} />
                  <UsageBar label={`Memory of ${n.name}`} name="Memory" usage={memoryOf(n)} />
                </li>
              ))}
            </ul>
            {!asked.error && <p class="overview-note">{meaning(nodes).text}</p>}
          </>
        )}
      </Loaded>
    </ListCard>
  )
}

interface Cardinality {
  seriesCountByMetricName: { name: string; value: number }[]
}

/** breakable lets a metric name wrap after its underscores and colons. */
const breakable = (name: string) => name.split(/(?<=[_:])/).map((part, i) => (i > 0 ? [<wbr key={part} />, part] : part))

/** LargestMetrics shows a scoped user which metrics use up its series. */
export function LargestMetrics() {
  const asked = useAsk<Cardinality>('api/v1/status/tsdb', { limit: maxMetrics }, refreshInterval)
  return (
    <ListCard title="Metrics with the most series" href={hrefTo('tsdb-status')} class="overview-largest">
      <Loaded asked={asked}>
        {({ seriesCountByMetricName: metrics }) =>
          metrics.length === 0 ? (
            <EmptyState icon="graph" title="There are no active series in your scope." />
          ) : (
            <ul class="overview-metrics">
              {metrics.map(({ name, value }) => (
                <li key={name}>
                  <a href={hrefTo('query', { 'g0.expr': /^[a-zA-Z_:][\w:]*$/.test(name) ? name : `{${JSON.stringify(name)}}` })}>
                    {breakable(name)}
                  </a>
                  <Meter label={`Series of ${name}`} share={value / (metrics[0]?.value ?? value)} tone="info" />
                  <span class="number">{count(value)}</span>
                </li>
              ))}
            </ul>
          )
        }
      </Loaded>
    </ListCard>
  )
}

/** Limits shows what the user may see and use. */
export function Limits() {
  const { active_series, samples_per_second, concurrent_queries } = user.limits ?? {}
  const limit = (n: number | undefined, unit = '') => (n ? count(n) + unit : 'No limit')
  return (
    <Card title="Your scope and limits">
      <Facts
        label="Your scope and limits"
        rows={[
          ['Scope', user.scope ? <code key="scope">{user.scope}</code> : 'All series'],
          ['Active series', limit(active_series)],
          ['Samples per second', limit(samples_per_second, ' per node')],
          ['Concurrent queries', limit(concurrent_queries, ' per node')],
        ]}
      />
    </Card>
  )
}
