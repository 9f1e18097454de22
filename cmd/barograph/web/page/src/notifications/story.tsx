import { ActionButton } from '../app/action'
import { change } from '../app/api'
import { useAsk } from '../app/asked'
import { Loaded } from '../app/parts'
import { hrefTo } from '../app/place'
import { useSetting, utc } from '../app/settings'
import { showTime } from '../app/time'
import { user } from '../app/user'
import { isLink, linkName } from '../rules/links'
import { severityBadge } from '../rules/marks'
import { Card, EmptyState } from '../ui/card'
import { Chips } from '../ui/marks'
import { endSilence, type Firing, lastFailures, lastToEnd, mayChange, refreshInterval, type Sent, type Silence } from './api'
import { equalities, showMatchers } from './matchers'
import { History, type Known, mutingBadge, SilencesFailure, When } from './parts'

/** Story shows one alert: its silences and inhibitors, its receivers, and the notifications sent. */
export function Story({ id, firing }: { id: string; firing: Known }) {
  const history = useAsk<Sent[]>('api/v2/history', { alert: id }, refreshInterval)
  const alert = firing.alerts.last?.find((a) => a.id === id)
  const isMissing = firing.alerts.last !== undefined && !alert
  const resolved = useAsk<Firing[]>(isMissing ? 'api/v2/history/alerts' : undefined, { alert: id }, refreshInterval)
  const details = (found?: Firing) => (found ? <Details alert={found} firing={firing} /> : <Unknown />)

  // To a user with a scope, the node returns no notifications about an unknown alert, whether or not there are any.
  const isHidden = !!user.scope && !alert && !resolved.last?.length
  return (
    <div class="stack">
      <SilencesFailure firing={firing} />
      <Loaded asked={firing.alerts}>{() => (alert ? details(alert) : <Loaded asked={resolved}>{(all) => details(all[0])}</Loaded>)}</Loaded>
      {!isHidden && (
        <Card title="Notifications about this alert">
          {lastFailures(history.data).length > 0 && (
            <p class="dim">Failed notifications are retried until they are sent or no longer needed.</p>
          )}
          <Loaded asked={history}>
            {(sent) => <History label="Notifications about this alert" sent={sent} empty="No recent notification is about this alert." />}
          </Loaded>
        </Card>
      )}
    </div>
  )
}

/** Unknown stands in for an alert that the node does not return. A user with a scope must not learn whether it exists. */
function Unknown() {
  return (
    <Card>
      <EmptyState icon="search" title={user.scope ? 'This alert is not among those that you can see.' : 'This alert is not firing.'}>
        <p>{user.scope ? 'It is outside your scope, or has resolved and is no longer kept.' : 'Its details are no longer kept.'}</p>
        <a href={hrefTo('notifications')}>Show all firing alerts</a>
      </EmptyState>
    </Card>
  )
}

/** GraphLink leads to the query of an alert. That of a rule stays at this node, since the browser may not reach the sending one. */
function GraphLink({ alert: { rule, generatorURL = '' } }: { alert: Firing }) {
  if (!/^https?:\/\//i.test(generatorURL) || !URL.canParse(generatorURL)) return null
  const url = new URL(generatorURL)
  return rule ? (
    <a class="button" href={hrefTo('graph', url.searchParams)}>
      Graph
    </a>
  ) : (
    <a class="button" href={url.href} target="_blank" rel="noreferrer">
      Graph at {url.host}
    </a>
  )
}

function Acknowledge({ alert, firing }: { alert: Firing; firing: Known }) {
  const silences = alert.status.silencedBy.map((id) => firing.silences.get(id))
  // A user without a scope may also change the acknowledgements of teams, but its own has no owner.
  const own = silences.find((s) => s?.alert && (user.scope ? !s.foreign : !s.owner))
  const name = alert.labels.alertname ?? 'the alert'
  const acknowledge = async () => {
    await change('POST', 'api/v2/acknowledgements', { json: { alert: alert.id } })
    return `Acknowledged ${name}. It is muted until it resolves, and its resolution is still sent.`
  }
  const remove = async (id: string) => {
    await endSilence(id)
    return `Removed the acknowledgement of ${name}.`
  }
  return (
    <ActionButton
      name={own ? `Remove acknowledgement of ${name}` : `Acknowledge ${name}`}
      id={alert.id}
      task={own ? () => remove(own.id) : acknowledge}
      onEnd={firing.again}
      busy={own ? 'Removing…' : 'Acknowledging…'}
    >
      {own ? 'Remove acknowledgement' : 'Acknowledge'}
    </ActionButton>
  )
}

function Details({ alert, firing }: { alert: Firing; firing: Known }) {
  useSetting(utc)
  const { alertname, severity, ...labels } = alert.labels
  const { summary, ...annotations } = alert.annotations
  const { state, silencedBy, inhibitedBy, mutedBy } = alert.status
  const isFiring = state !== 'resolved'
  const silences = silencedBy.flatMap((id) => firing.silences.get(id) ?? [])
  const last = lastToEnd(alert, firing.silences)
  const matchers = showMatchers(equalities(alert.labels))
  const actions = (
    <>
      <GraphLink alert={alert} />
      {mayChange('silences') && isFiring && <Acknowledge alert={alert} firing={firing} />}
      {mayChange('silences') && (
        <a class="button" href={hrefTo('silences', { matchers })}>
          Silence…
        </a>
      )}
    </>
  )
  return (
    <Card title={alertname ?? 'Unnamed'} actions={actions} class="story">
      {summary && <p class="story-summary">{summary}</p>}
      {user.scope && !alert.owner && (
        <p class="dim">This alert has no owner, so only users without a scope can see its annotations and its graph.</p>
      )}
      <dl class="story-facts">
        <dt>State</dt>
        <dd>
          {mutingBadge(firing.muting(alert))} {severityBadge(severity, isFiring)}
        </dd>
        <dt>{isFiring ? 'Firing since' : 'Fired'}</dt>
        <dd>
          <When at={alert.startsAt} />, {alert.rule ? 'from a rule' : 'posted by another server'}
          {alert.owner && ` of ${alert.owner}`}
        </dd>
        {!isFiring && (
          <>
            <dt>Resolved</dt>
            <dd>
              <When at={alert.endsAt} />
            </dd>
          </>
        )}
        {silences.map((s) => (
          <Silenced key={s.id} silence={s} isLast={s === last} />
        ))}
        {inhibitedBy.map((fingerprint) => (
          <Inhibited key={fingerprint} by={firing.byFingerprint.get(fingerprint)} />
        ))}
        {mutedBy.length > 0 && (
          <>
            <dt>Time intervals</dt>
            <dd>Some or all of its routes are muted now: {mutedBy.join(', ')}</dd>
          </>
        )}
        <dt>Receivers</dt>
        <dd>
          {alert.receivers.map((r) => r.name).join(', ') || 'none'} <a href={hrefTo('routing', { labels: matchers })}>Show the route</a>
        </dd>
        <dt>Labels</dt>
        <dd>
          <Chips labels={Object.entries(labels)} />
        </dd>
        {Object.entries(annotations).map(([name, text]) => (
          <Annotation key={name} name={name} text={text} />
        ))}
      </dl>
    </Card>
  )
}

function Annotation({ name, text }: { name: string; text: string }) {
  return (
    <>
      <dt>{isLink(name, text) ? linkName(name) : name}</dt>
      <dd>
        {isLink(name, text) ? (
          <a href={text} target="_blank" rel="noreferrer">
            {text}
          </a>
        ) : (
          text
        )}
      </dd>
    </>
  )
}

/** Silenced describes one of the silences of an alert. Only the last to end says when notifications resume. */
function Silenced({ silence: s, isLast }: { silence: Silence; isLast: boolean }) {
  const end = s.alert ? 'the alert resolves' : showTime(Date.parse(s.endsAt))
  return (
    <>
      <dt>Muted</dt>
      <dd>
        {s.alert ? 'Acknowledged' : 'Silenced'}
        {s.createdBy && ` by ${s.createdBy}`}
        {!s.alert && s.comment && `: ${s.comment}`}. {isLast ? 'Nobody is notified' : 'This lasts'} until {end}.{' '}
        <a href={hrefTo('silences', { search: s.id })}>Show the silence</a>
      </dd>
    </>
  )
}

function Inhibited({ by }: { by?: Firing }) {
  const { alertname, ...labels } = by?.labels ?? {}
  return (
    <>
      <dt>Inhibited by</dt>
      <dd>
        {by ? <a href={hrefTo('notifications', { alert: by.id })}>{alertname ?? 'Unnamed'}</a> : 'an alert outside your scope'}{' '}
        <Chips labels={Object.entries(labels)} />
      </dd>
    </>
  )
}
