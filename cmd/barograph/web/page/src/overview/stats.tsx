import { useContext } from 'preact/hooks'
import { useAsk } from '../app/asked'
import { certaintyOf } from '../app/parts'
import { hrefTo } from '../app/place'
import { may, user } from '../app/user'
import { diskOf, isLive, members, type Nodes, totalUsage } from '../cluster/nodes'
import { useProblems } from '../cluster/problemlist'
import { lagOf, showLag } from '../cluster/standby'
import { nearlyFull, percentUsed, UsageMeter, usageTone } from '../cluster/usage'
import { count } from '../explore/amounts'
import { severityTone } from '../rules/marks'
import { showBytes, showBytesOf } from '../status/bytes'
import { plural } from '../status/plural'
import { Certainty, Stat } from '../ui/card'
import { format } from '../units/units'
import { type Figures, healthOf, severities, showSeverities } from './figures'
import { graphLink, queriesFor } from './graphs'

// These keep a card's height while its figure is unknown.
const unknown = '–'
const blank = '\u00a0'

/** Stats are the key figures. Each links to the view with the details. */
export function Stats({ figures, nodes }: { figures?: Figures; nodes?: Nodes }) {
  const seesCluster = may('api/v1/status/nodes')
  return (
    <div class={`overview-stats ${seesCluster ? '' : 'scoped'}`}>
      {seesCluster && <Health nodes={nodes} />}
      {user.site?.standby && seesCluster ? <Lag nodes={nodes} /> : <Ingestion figures={figures} nodes={nodes} />}
      <Series figures={figures} />
      {seesCluster && <Disk nodes={nodes} />}
      <Alerts figures={figures} />
      {seesCluster ? <Targets figures={figures} /> : <Rules figures={figures} />}
    </div>
  )
}

function Health({ nodes }: { nodes?: Nodes }) {
  const asked = useProblems()
  const { data: problems, error } = asked
  const health = certaintyOf(asked) === 'certain' ? problems && healthOf(problems) : ({ text: 'Unknown', tone: 'bad' } as const)
  const all = members(nodes?.nodes ?? [])
  const live = nodes?.cluster ? `${all.filter(isLive).length} of ${plural(all.length, 'node')} alive` : 'standalone node'
  return (
    <Stat
      label={user.site && !user.site.cluster ? 'Node health' : 'Cluster health'}
      value={health?.text ?? unknown}
      tone={health?.tone}
      href={hrefTo(problems?.length ? 'problems' : 'cluster')}
    >
      {error ? 'no answer' : problems?.length ? plural(problems.length, 'problem') : nodes ? live : blank}
    </Stat>
  )
}

function Lag({ nodes }: { nodes?: Nodes }) {
  const lag = nodes?.copy && lagOf(nodes.copy)
  const lags = useProblems().data?.some((p) => p.id === 'standby-lags')
  return (
    <Stat
      label="Replication lag"
      value={lag === undefined ? unknown : showLag(lag)}
      tone={lags ? 'warn' : undefined}
      href={hrefTo('replication')}
    >
      behind the primary
    </Stat>
  )
}

function Ingestion({ figures, nodes }: { figures?: Figures; nodes?: Nodes }) {
  const rate = figures?.samplesPerSecond
  return (
    <Stat
      label="Ingest rate"
      value={rate === undefined ? unknown : format(rate, 'short')}
      href={nodes && graphLink(queriesFor(nodes).ingestion)}
    >
      samples per second
    </Stat>
  )
}

function Series({ figures }: { figures?: Figures }) {
  const used = figures?.activeSeries
  const total = user.limits?.active_series
  const usage = used !== undefined && total ? { used, total } : undefined
  const value = used === undefined ? unknown : used < 100_000 ? count(used) : format(used, 'short')
  return (
    <Stat label="Active series" value={value} tone={usage && usageTone(usage)} href={hrefTo('tsdb-status')}>
      {total ? `of ${count(total)} allowed` : user.scope ? 'in your scope' : 'in memory'}
      {usage && <UsageMeter label="Active series" usage={usage} />}
    </Stat>
  )
}

function Disk({ nodes }: { nodes?: Nodes }) {
  const usage = nodes && totalUsage(nodes.nodes, diskOf)
  const full = nodes && nearlyFull(nodes.nodes, diskOf)
  // The metrics in a standby are those of its primary.
  const query = nodes && !user.site?.standby && may('api/v1/query') ? queriesFor(nodes).stored : undefined
  const own = useAsk<{ result: { value: [number, string] }[] }>(query && 'api/v1/query', { query }, 60e3).data?.result[0]?.value[1]
  const value = usage?.total ? (
    <>
      {percentUsed(usage)} <small>{showBytesOf(usage.used, usage.total)}</small>
    </>
  ) : (
    unknown
  )
  return (
    <Stat label="Disk used" value={value} tone={full?.tone} href={hrefTo('cluster')}>
      {usage ? <UsageMeter label="Disk used" usage={usage} /> : blank}
      {full?.text ?? (own && `${showBytes(Number(own))} of samples`)}
    </Stat>
  )
}

/** Idle replaces a figure that only the primary knows. A zero would suggest that all is well there. */
function Idle({ label }: { label: string }) {
  return (
    <Stat label={label} value={unknown}>
      see the primary
    </Stat>
  )
}

const outOf = (total: number, noun: string) => (total > 0 ? `of ${plural(total, noun)}` : `no ${noun}s yet`)

const ofOwn = (rules: number) => (rules > 0 ? `of your ${plural(rules, 'rule')}` : 'none of your own')

/** Count shows a number. An incomplete answer has 0 for what could not be counted. */
function Count({ n }: { n?: number }) {
  const incomplete = useContext(Certainty) === 'incomplete'
  return <>{n === undefined || (incomplete && n === 0) ? unknown : count(n)}</>
}

/** Detail explains a count, unless the answer may lack some of what is counted. */
const Detail = ({ text }: { text: string }) => <>{useContext(Certainty) === 'incomplete' ? 'may be incomplete' : text}</>

function Alerts({ figures }: { figures?: Figures }) {
  const label = 'Firing alerts'
  if (user.site?.standby) return <Idle label={label} />
  const alerts = figures?.alerts
  const [worst] = alerts ? severities(alerts) : []
  const details = alerts && (showSeverities(alerts) || (alerts.pending > 0 && `${count(alerts.pending)} pending`))
  return (
    <Stat label={label} value={<Count n={alerts?.firing} />} tone={worst && severityTone(worst[0])} href={hrefTo('alerts')}>
      <Detail text={details || (!figures ? blank : figures.rules.rules > 0 || user.scope ? 'none pending' : 'no rules yet')} />
    </Stat>
  )
}

function Targets({ figures }: { figures?: Figures }) {
  if (user.site?.standby) return <Idle label="Failing targets" />
  const targets = figures?.targets
  return (
    <Stat label="Failing targets" value={<Count n={targets?.down} />} tone={targets?.down ? 'bad' : undefined} href={hrefTo('targets')}>
      <Detail text={targets ? outOf(targets.up + targets.down + targets.unknown, 'target') : blank} />
    </Stat>
  )
}

function Rules({ figures }: { figures?: Figures }) {
  const rules = figures?.rules
  return (
    <Stat label="Failing rules" value={<Count n={rules?.failing} />} tone={rules?.failing ? 'bad' : undefined} href={hrefTo('rules')}>
      <Detail text={!rules ? blank : user.scope ? ofOwn(rules.rules) : outOf(rules.rules, 'rule')} />
    </Stat>
  )
}
