import type { ComponentChildren } from 'preact'
import { Refusal } from '../app/api'
import { type Asked, useAsk } from '../app/asked'
import { Loaded } from '../app/parts'
import { useSetting, utc } from '../app/settings'
import { ago, showSpan, showTime } from '../app/time'
import { ifAllowed, may, user } from '../app/user'
import { Card, EmptyState } from '../ui/card'
import { Meter } from '../ui/marks'
import { showBytes } from './bytes'
import { Facts } from './facts'
import { ofThisNode } from './title'

interface Runtime {
  startTime: string
  CWD: string
  hostname: string
  serverTime: string
  reloadConfigSuccess: boolean
  lastConfigTime: string
  corruptionCount: number
  goroutineCount: number
  GOMAXPROCS: number
  GOMEMLIMIT: number
  GOGC: string
  GODEBUG: string
  storageRetention: string
}
interface Build {
  version: string
  barographVersion: string
  revision: string
  branch: string
  buildUser: string
  buildDate: string
  goVersion: string
}
interface Alertmanagers {
  activeAlertmanagers: { url: string }[]
  droppedAlertmanagers: { url: string }[]
}
interface Replay {
  percent?: number
  remainingSeconds?: number
}

const builtIn = { url: 'The built-in Alertmanager' }

const time = (text: string) => {
  const ms = Date.parse(text)
  return ms > 0 ? `${showTime(ms)} (${ago(ms)})` : 'never'
}

/** Status says what runs here, since when, and whom it tells of alerts. */
export function Status() {
  useSetting(utc)
  const build = useAsk<Build>('api/v1/status/buildinfo', {}, 10_000)
  const runtime = useAsk<Runtime>(ifAllowed('api/v1/status/runtimeinfo'), {}, 10_000)
  const receivers = useAsk<Alertmanagers>(ifAllowed('api/v1/alertmanagers'), {}, 10_000)
  const replay = useAsk<Replay>(ifAllowed('api/v1/status/walreplay'), {}, 1000)
  const { error } = may('api/v1/status/runtimeinfo') ? runtime : build
  const starts = error instanceof Refusal && error.status === 503
  const nodes = useAsk<{ waits?: string }>(starts ? ifAllowed('api/v1/status/nodes') : undefined, {}, 1000)
  const { percent = 0, remainingSeconds } = replay.data ?? {}
  if (remainingSeconds)
    return (
      <Starting>
        It has replayed {percent} % of its write-ahead log, and needs about {showSpan(remainingSeconds * 1000, 2)} for the rest.
        <Meter label="Replay of the write-ahead log" share={percent / 100} tone="info" />
      </Starting>
    )
  if (starts) return <Starting>{nodes.data?.waits && `It is not ready yet: ${nodes.data.waits}.`}</Starting>
  return (
    <div class="grid status-cards">
      <Part title={ofThisNode('Process')} asked={runtime}>
        {(r) => [
          ['Started', time(r.startTime)],
          ['Configuration', r.reloadConfigSuccess ? `Loaded ${time(r.lastConfigTime)}` : <span class="bad">The last reload failed. The node is using the configuration from {time(r.lastConfigTime)}.</span>],
          ['Retention', r.storageRetention],
          ['WAL corruptions', r.corruptionCount > 0 ? <span class="bad">{r.corruptionCount}</span> : '0'],
          ['Host', r.hostname],
          ['Working directory', r.CWD],
          ['Clock', showTime(Date.parse(r.serverTime))],
        ]}
      </Part>
      <Part title={ofThisNode('Build')} asked={build}>
        {(b) => [
          ['Barograph', b.barographVersion || 'development'],
          ['Revision', [b.revision, b.branch].filter(Boolean).join(', ') || 'unknown'],
          ['Built', [b.buildDate, b.buildUser].filter(Boolean).join(' by ') || 'unknown'],
          ['Go', b.goVersion],
          ['Prometheus API', b.version],
        ]}
      </Part>
      <Part title="Go runtime" asked={runtime}>
        {(r) => [
          ['Goroutines', r.goroutineCount],
          ['GOMAXPROCS', r.GOMAXPROCS],
          ['GOMEMLIMIT', r.GOMEMLIMIT < 2 ** 62 ? showBytes(r.GOMEMLIMIT) : 'None'],
          ['GOGC', r.GOGC],
          ['GODEBUG', r.GODEBUG || 'None'],
        ]}
      </Part>
      <Part title="Alertmanagers" asked={receivers}>
        {(a) => [
          ['Active', <Addresses urls={user.notifies ? [builtIn, ...a.activeAlertmanagers] : a.activeAlertmanagers} />],
          ['Dropped by relabeling', <Addresses urls={a.droppedAlertmanagers} />],
        ]}
      </Part>
    </div>
  )
}

function Starting({ children }: { children: ComponentChildren }) {
  return (
    <Card>
      <div role="status">
        <EmptyState icon="clock" title="This node is starting.">
          {children}
        </EmptyState>
      </div>
    </Card>
  )
}

/** Part is a table of names and values. */
function Part<T>({ title, asked, children }: { title: string; asked: Asked<T>; children: (data: T) => [string, ComponentChildren][] }) {
  if (!asked.loading && !asked.last && !asked.error) return null // The user may not request it.
  return (
    <Card title={title}>
      <Loaded asked={asked}>{(data) => <Facts label={title} rows={children(data)} />}</Loaded>
    </Card>
  )
}

function Addresses({ urls }: { urls: { url: string }[] }) {
  if (urls.length === 0) return <>None</>
  return (
    <>
      {urls.map(({ url }) => (
        <div key={url}>{url}</div>
      ))}
    </>
  )
}
