import { useAsk } from '../app/api'
import { Loaded } from '../app/parts'
import { hrefTo } from '../app/place'
import { showTime } from '../app/time'
import { isLink } from '../rules/links'
import { Card } from '../ui/card'
import { Chips } from '../ui/marks'
import { change, type Firing, mayChange, refreshInterval, type Sent, type Silence } from './api'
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
  const { alertname, ...labels } = alert.labels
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
      <dl class="story-facts">
        <dt>State</dt>
        <dd>
          {mutingBadge(firing.muting(alert))} started <When at={alert.startsAt} />,{' '}
          {alert.rule ? 'from a rule' : 'posted by another server'}
          {alert.owner && ` of ${alert.owner}`}
        </dd>
        {silences.map((s) => (
          <Silenced key={s.id} silence={s} />
        ))}
        {inhibitedBy.map((fingerprint) => (
          <Inhibited key={fingerprint} by={firing.alerts.data?.find((a) => a.fingerprint === fingerprint)} />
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
        {Object.entries(alert.annotations).map(([name, text]) => (
          <Annotation key={name} name={name} text={text} />
        ))}
      </dl>
    </Card>
  )
}

function Annotation({ name, text }: { name: string; text: string }) {
  return (
    <>
      <dt>{name}</dt>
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
      <dt>{s.alert ? 'Acknowledged' : 'Silenced'}</dt>
      <dd>
        {s.createdBy && `by ${s.createdBy} `}until {s.alert ? 'it ends' : showTime(Date.parse(s.endsAt))}
        {!s.alert && s.comment && `: ${s.comment}`} <a href={hrefTo('silences', { search: s.id })}>Show the silence</a>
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
