import { useMemo } from 'preact/hooks'
import { useAsk } from '../app/asked'
import { nodeNow } from '../app/clock'
import { Narrow, NoMatch, type State, sameText } from '../app/narrow'
import { Loaded } from '../app/parts'
import { hrefTo, usePlace } from '../app/place'
import { type Column, type Row, Rows } from '../app/rows'
import { showSpan } from '../app/time'
import { user } from '../app/user'
import { finder, searchable, showLabels } from '../app/words'
import { rank } from '../rules/groups'
import { nameWidth, severityBadge } from '../rules/marks'
import { Card, EmptyState } from '../ui/card'
import { Chips } from '../ui/marks'
import { type Firing, failingOf, lastFailures, lastToEnd, type Muting, refreshInterval, type Sent } from './api'
import { History, type Known, mutingBadge, NotEnabled, SilencesFailure, timeLeft, useFiring } from './parts'
import { Story } from './story'

const states: State[] = [
  { code: 'firing', title: 'firing', tone: 'bad' },
  { code: 'acknowledged', title: 'acknowledged' },
  { code: 'silenced', title: 'silenced' },
  { code: 'inhibited', title: 'inhibited' },
  { code: 'muted', title: 'muted by time', rare: true },
]

const columnsFor = (name: string, time: string): Column[] => [
  { title: 'State', width: '104px', kind: 'state' },
  { title: 'Severity', width: '72px', kind: 'state' },
  { title: 'Alert', width: name, kind: 'name' },
  { title: 'Details', width: 'minmax(120px, 1fr)', kind: 'text' },
  { title: 'Notifies', width: 'minmax(120px, 260px)', kind: 'text' },
  { title: time, width: '84px', number: true },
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

function Lists({ firing, receiver }: { firing: Known; receiver?: string }) {
  const status = useAsk<{ sending: boolean }>('api/v2/status', {}, refreshInterval)
  const history = useAsk<Sent[]>('api/v2/history', {}, refreshInterval)
  const sent = useMemo(() => history.last?.filter((s) => !receiver || s.receiver === receiver) ?? [], [history.last, receiver])
  const items = useMemo(() => {
    const failures = lastFailures(history.last)
    const all = routedTo(receiver, firing.alerts.last).map((a) => itemOf(a, firing, failures))
    const place = (i: Item) => states.findIndex((s) => s.code === i.state) * 3 + rank(i.alert.labels.severity)
    return all.sort((a, b) => place(a) - place(b) || b.alert.startsAt.localeCompare(a.alert.startsAt))
  }, [firing.alerts.last, firing.silences, history.last, receiver])
  const search = usePlace().params.get('search') ?? ''
  const suffix = receiver ? ' for this receiver.' : '.'
  const nothingSent = (user.scope ? 'There is no recent notification that you can see' : 'There is no recent notification') + suffix
  const list = (found: Item[]) => {
    if (found.length) return <AlertRows label="Firing alerts" time="Firing for" items={found} all={items} />
    if (items.length) return <NoMatch title="No firing alerts match." param="state" />
    const subject = user.scope ? 'None of the alerts that you can see is firing' : 'No alerts are firing'
    return <EmptyState icon="check" title={subject + suffix} />
  }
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
      <SilencesFailure firing={firing} />
      <Loaded asked={firing.alerts}>
        {() => (
          <Narrow label="Search firing and resolved alerts" items={items} states={states} param="state">
            {list}
          </Narrow>
        )}
      </Loaded>
      {(search || receiver) && <Resolved firing={firing} search={search} receiver={receiver} />}
      <Card title="Recent notifications">
        {user.site?.secondary && (
          <p class="dim">These are the notifications of this site. The primary sends most, and lists them itself.</p>
        )}
        <Loaded asked={history}>{() => <History label="Recent notifications" sent={sent} empty={nothingSent} />}</Loaded>
      </Card>
    </div>
  )
}

const routedTo = (receiver?: string, all: Firing[] = []) => all.filter((a) => !receiver || a.receivers.some((r) => r.name === receiver))

/** Resolved lists the resolved alerts for a search or a receiver. There may be thousands, so they are not loaded without one. */
function Resolved({ firing, search, receiver }: { firing: Known; search: string; receiver?: string }) {
  const asked = useAsk<Firing[]>('api/v2/history/alerts', {}, refreshInterval)
  const items = useMemo(() => routedTo(receiver, asked.last).map((a) => itemOf(a, firing, [])), [asked.last, receiver])
  const found = useMemo(() => {
    const find = finder(search)
    return items.filter((i) => find(i.text))
  }, [items, search])
  return (
    <Card title="Recently resolved alerts">
      <Loaded asked={asked}>
        {() =>
          found.length ? (
            <AlertRows label="Resolved alerts" time="Resolved" items={found} all={items} />
          ) : (
            <EmptyState icon="search" title="No recently resolved alerts match." />
          )
        }
      </Loaded>
    </Card>
  )
}

/** AlertRows lists some of all alerts. time is the title of the last column. */
function AlertRows({ label, time, items, all }: { label: string; time: string; items: Item[]; all: Item[] }) {
  const columns = useMemo(() => columnsFor(nameWidth(all.map((i) => i.alert.labels.alertname ?? '')), time), [all, time])
  return <Rows label={label} columns={columns} items={items} keyOf={(i) => i.alert.id} same={sameText} row={alertRow} />
}

function remarkOf(alert: Firing, state: Muting, firing: Known, failures: Sent[]): string {
  const { silencedBy, inhibitedBy, mutedBy } = alert.status
  if (silencedBy[0]) {
    const silence = lastToEnd(alert, firing.silences)
    if (!silence) return state
    const by = silence.createdBy && ` by ${silence.createdBy}`
    return silence.alert ? `acknowledged${by}` : `silenced${by}, ends ${timeLeft(silence.endsAt)}`
  }
  if (inhibitedBy[0]) return `inhibited by ${firing.byFingerprint.get(inhibitedBy[0])?.labels.alertname ?? 'another alert'}`
  if (mutedBy.length) return `muted by ${mutedBy.join(', ')}`
  const failing = failingOf(alert, failures)
  return failing.length ? `${failing.join(', ')} failed` : ''
}

function itemOf(alert: Firing, firing: Known, failures: Sent[]): Item {
  const state = firing.muting(alert)
  const remark = remarkOf(alert, state, firing, failures)
  const texts = [state, remark, showLabels(alert.labels), ...Object.values(alert.annotations), ...alert.receivers.map((r) => r.name)]
  return { alert, state, remark, text: searchable(texts, alert.labels) }
}

const since = (time: string) => showSpan(Math.max(0, Math.floor((nodeNow() - Date.parse(time)) / 1000) * 1000), 1)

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
      state === 'firing' || state === 'muted' || state === 'resolved' ? (
        <>
          {alert.receivers.map((r) => r.name).join(', ')} <div class={state === 'firing' ? 'bad' : 'dim'}>{remark}</div>
        </>
      ) : (
        <span class="dim">nobody: {remark}</span>
      ),
      state === 'resolved' ? `${since(alert.endsAt)} ago` : since(alert.startsAt),
    ],
  }
}
