import { useMemo } from 'preact/hooks'
import { useAsk } from '../app/asked'
import { Narrow, NoMatch, type State, sameText } from '../app/narrow'
import { Loaded } from '../app/parts'
import { hrefTo, usePlace } from '../app/place'
import { type Column, type Row, Rows } from '../app/rows'
import { showSpan } from '../app/time'
import { user } from '../app/user'
import { searchable, showLabels } from '../app/words'
import { rank } from '../rules/groups'
import { nameWidth, severityBadge } from '../rules/marks'
import { Card, EmptyState } from '../ui/card'
import { Chips } from '../ui/marks'
import { type Firing, failingOf, lastFailures, type Muting, refreshInterval, type Sent } from './api'
import { History, mutingBadge, NotEnabled, timeLeft, useFiring } from './parts'
import { Story } from './story'

const states: State[] = [
  { code: 'firing', title: 'firing', tone: 'bad' },
  { code: 'acknowledged', title: 'acknowledged' },
  { code: 'silenced', title: 'silenced' },
  { code: 'inhibited', title: 'inhibited' },
  { code: 'muted', title: 'muted by time', rare: true },
]

const columnsFor = (name: string): Column[] => [
  { title: 'State', width: '104px', kind: 'state' },
  { title: 'Severity', width: '72px', kind: 'state' },
  { title: 'Alert', width: name, kind: 'name' },
  { title: 'Details', width: 'minmax(120px, 1fr)', kind: 'text' },
  { title: 'Notifies', width: 'minmax(120px, 260px)', kind: 'text' },
  { title: 'Firing for', width: '84px', number: true },
]

interface Item {
  alert: Firing
  state: Muting
  text: string
  /** Why it is not notified, or which integrations fail. */
  remark: string
}

/** Notifications lists the alerts of the built-in Alertmanager and its last notifications, or tells the story of one alert. */
export function Notifications() {
  const { params } = usePlace()
  const firing = useFiring()
  const id = params.get('alert')
  if (!user.notifies) return <NotEnabled />
  return id ? <Story id={id} firing={firing} /> : <Lists firing={firing} receiver={params.get('receiver')?.replace(/\\(.)/g, '$1')} />
}

function Lists({ firing, receiver }: { firing: ReturnType<typeof useFiring>; receiver?: string }) {
  const status = useAsk<{ sending: boolean }>('api/v2/status')
  const history = useAsk<Sent[]>('api/v2/history', {}, refreshInterval)
  const sent = useMemo(() => history.data?.filter((s) => !receiver || s.receiver === receiver) ?? [], [history.data, receiver])
  const items = useMemo(() => {
    const failures = lastFailures(history.data)
    const all = (firing.alerts.data ?? [])
      .filter((a) => !receiver || a.receivers.some((r) => r.name === receiver))
      .map((a) => itemOf(a, firing, failures))
    const place = (i: Item) => states.findIndex((s) => s.code === i.state) * 3 + rank(i.alert.labels.severity)
    return all.sort((a, b) => place(a) - place(b) || b.alert.startsAt.localeCompare(a.alert.startsAt))
  }, [firing.alerts.data, firing.silences, history.data, receiver])
  const columns = useMemo(() => columnsFor(nameWidth(items.map((i) => i.alert.labels.alertname ?? ''))), [items])
  return (
    <div class="stack">
      {status.data?.sending === false && (
        <p class="notice warn">This node sends nothing, because barograph.notifications.enabled is false.</p>
      )}
      {receiver && (
        <p class="notice">
          Showing only the receiver <b>{receiver}</b>. <a href={hrefTo('notifications')}>Show all</a>
        </p>
      )}
      <Loaded asked={firing.alerts}>
        {() =>
          items.length ? (
            <Narrow label="Search firing alerts" items={items} states={states} param="state">
              {(found) =>
                found.length ? (
                  <Rows label="Firing alerts" columns={columns} items={found} keyOf={(i) => i.alert.id} same={sameText} row={alertRow} />
                ) : (
                  <NoMatch title="No alerts match." param="state" />
                )
              }
            </Narrow>
          ) : (
            <Card>
              <EmptyState icon="check" title="No alerts are firing." />
            </Card>
          )
        }
      </Loaded>
      <Card title="Recent notifications">
        {user.site?.secondary && (
          <p class="dim">These are the notifications of this site. The primary sends most, and lists them itself.</p>
        )}
        <Loaded asked={history}>
          {() => (sent.length ? <History label="Recent notifications" sent={sent} /> : <p class="dim">None has been sent yet.</p>)}
        </Loaded>
      </Card>
    </div>
  )
}

function remarkOf(alert: Firing, state: Muting, firing: ReturnType<typeof useFiring>, failures: Sent[]): string {
  const silence = firing.silences.get(alert.status.silencedBy[0] ?? '')
  if (silence)
    return state + (silence.createdBy && ` by ${silence.createdBy}`) + (silence.alert ? '' : `, ends ${timeLeft(silence.endsAt)}`)
  if (state === 'inhibited')
    return `inhibited by ${firing.byFingerprint.get(alert.status.inhibitedBy[0] ?? '')?.labels.alertname ?? 'another alert'}`
  if (state === 'muted') return `muted by ${alert.status.mutedBy.join(', ')}`
  const failing = [...new Set(failingOf(alert, failures).map((s) => s.integration))]
  return failing.length ? `${failing.join(', ')} failed` : ''
}

function itemOf(alert: Firing, firing: ReturnType<typeof useFiring>, failures: Sent[]): Item {
  const state = firing.muting(alert)
  const remark = remarkOf(alert, state, firing, failures)
  const texts = [state, remark, showLabels(alert.labels), ...Object.values(alert.annotations), ...alert.receivers.map((r) => r.name)]
  return { alert, state, remark, text: searchable(texts, alert.labels) }
}

function alertRow({ alert, state, remark }: Item): Row {
  const { alertname, severity, ...labels } = alert.labels
  return {
    kind: 'whole',
    cells: [
      mutingBadge(state),
      severityBadge(severity, state === 'firing'),
      <a key="name" href={hrefTo('notifications', { alert: alert.id })} class="rules-name">
        {alertname ?? 'Unnamed'}
      </a>,
      <>
        {alert.annotations.summary && <div class="rules-note">{alert.annotations.summary} </div>}
        <Chips labels={Object.entries(labels)} />
      </>,
      state === 'firing' || state === 'muted' ? (
        <>
          {alert.receivers.map((r) => r.name).join(', ')} <div class={state === 'firing' ? 'bad' : 'dim'}>{remark}</div>
        </>
      ) : (
        <span class="dim">nobody: {remark}</span>
      ),
      showSpan(Math.max(0, Math.floor((Date.now() - Date.parse(alert.startsAt)) / 1000) * 1000), 1),
    ],
  }
}
