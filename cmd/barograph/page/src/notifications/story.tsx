import { useAsk } from '../app/asked'
import { Loaded } from '../app/parts'
import { hrefTo } from '../app/place'
import { showTime } from '../app/time'
import { isLink, linkName } from '../rules/links'
import { severityBadge } from '../rules/marks'
import { Card } from '../ui/card'
import { Chips } from '../ui/marks'
import { change, type Firing, lastFailures, mayChange, refreshInterval, type Sent, type Silence } from './api'
import { equalities, showMatchers } from './matchers'
import { History, mutingBadge, useAction, type useFiring, When } from './parts'

type Known = ReturnType<typeof useFiring>

/** Story shows one alert: what mutes it, who is notified, and what was sent. */
export function Story({ id, firing }: { id: string; firing: Known }) {
  const history = useAsk<Sent[]>('api/v2/history', { alert: id }, refreshInterval)
  return (
    <div class="stack">
      <Loaded asked={firing.alerts}>
        {(all) => {
          const alert = all.find((a) => a.id === id)
          if (alert) return <Details alert={alert} firing={firing} />
          return (
            <p class="notice">
              This alert is not firing any more. <a href={hrefTo('notifications')}>Show all firing alerts</a>
            </p>
          )
        }}
      </Loaded>
      <Card title="Notifications about this alert">
        {lastFailures(history.data).length > 0 && (
          <p class="dim">Failed notifications are retried until they are sent or no longer needed.</p>
        )}
        <Loaded asked={history}>
          {(sent) =>
            sent.length ? <History label="Notifications about this alert" sent={sent} /> : <p class="dim">None has been sent.</p>
          }
        </Loaded>
      </Card>
    </div>
  )
}

function Details({ alert, firing }: { alert: Firing; firing: Known }) {
  const { run, pending, notice } = useAction()
  const { alertname, severity, ...labels } = alert.labels
  const { summary, ...annotations } = alert.annotations
  const { silencedBy, inhibitedBy, mutedBy } = alert.status
  const silences = silencedBy.flatMap((id) => firing.silences.get(id) ?? [])
  const acknowledgement = silences.find((s) => s.alert && !s.foreign)
  const toggle = () =>
    run(async () => {
      await (acknowledgement ? change(`silence/${acknowledgement.id}`) : change('acknowledgements', { alert: alert.id }))
      firing.again()
    })
  const matchers = showMatchers(equalities(alert.labels))
  const actions = mayChange('silences') && (
    <>
      <button
        type="button"
        aria-disabled={pending}
        title="An acknowledgement mutes this alert until it ends. Its end is still sent."
        onClick={toggle}
      >
        {acknowledgement ? 'Remove acknowledgement' : 'Acknowledge'}
      </button>
      <a class="button" href={hrefTo('silences', { matchers })}>
        Silence…
      </a>
    </>
  )
  return (
    <Card title={alertname ?? 'Unnamed'} actions={actions} class="story">
      {notice}
      {summary && <p class="story-summary">{summary}</p>}
      <dl class="story-facts">
        <dt>State</dt>
        <dd>
          {mutingBadge(firing.muting(alert))} {severityBadge(severity, true)}
        </dd>
        <dt>Firing since</dt>
        <dd>
          <When at={alert.startsAt} />, {alert.rule ? 'from a rule' : 'posted by another server'}
          {alert.owner && ` of ${alert.owner}`}
        </dd>
        {silences.map((s) => (
          <Silenced key={s.id} silence={s} />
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
      <dt>{isLink(text) ? linkName(name) : name}</dt>
      <dd>
        {isLink(text) ? (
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

function Silenced({ silence: s }: { silence: Silence }) {
  return (
    <>
      <dt>Muted</dt>
      <dd>
        {s.alert ? 'Acknowledged' : 'Silenced'}
        {s.createdBy && ` by ${s.createdBy}`}
        {!s.alert && s.comment && `: ${s.comment}`}. Nobody is notified until{' '}
        {s.alert ? 'the alert resolves' : showTime(Date.parse(s.endsAt))}.{' '}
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
