import { useMemo } from 'preact/hooks'
import { useAsk } from '../app/asked'
import { nodeNow } from '../app/clock'
import { type Column, type Row, Rows } from '../app/rows'
import { useSetting, utc } from '../app/settings'
import { ago, showSpan, showTime } from '../app/time'
import { ifAllowed, user } from '../app/user'
import { Card, EmptyState } from '../ui/card'
import { Badge, Chips, type Tone } from '../ui/marks'
import { type Firing, type Muting, mutingOf, refreshInterval, type Sent, type Silence } from './api'
import './notifications.css'

/**
 * useFiring loads the firing alerts and their silences, if the node has the built-in Alertmanager. The maps only describe alerts that
 * are shown, so they keep the last answers.
 */
export function useFiring() {
  const alerts = useAsk<Firing[]>(user.notifies ? ifAllowed('api/v2/alerts') : undefined, {}, refreshInterval)
  const asked = useAsk<Silence[]>(user.notifies ? ifAllowed('api/v2/silences') : undefined, { expired: false }, refreshInterval)
  const silences = useMemo(() => new Map(asked.last?.map((s) => [s.id, s])), [asked.last])
  const again = () => {
    alerts.again()
    asked.again()
  }
  const byFingerprint = useMemo(() => new Map(alerts.last?.map((a) => [a.fingerprint, a])), [alerts.last])
  return { alerts, silences, askedSilences: asked, byFingerprint, again, muting: (a: Firing) => mutingOf(a, silences) }
}

export type Known = ReturnType<typeof useFiring>

/** SilencesFailure says that the silences of the shown alerts are not current, unless the alerts are not either. */
export function SilencesFailure({ firing: { alerts, askedSilences } }: { firing: Known }) {
  if (alerts.error || !askedSilences.error) return null
  return (
    <p role="alert" class="notice bad">
      <b>The silences are not loaded,</b> so their details may be missing or outdated. {askedSilences.error.message}
    </p>
  )
}

const tones: Record<Muting, Tone | undefined> = {
  firing: 'bad',
  acknowledged: 'info',
  silenced: undefined,
  inhibited: undefined,
  muted: undefined,
  resolved: 'good',
}

export const mutingBadge = (muting: Muting) => <Badge tone={tones[muting]}>{muting}</Badge>

/** When shows a time, and how long ago that was. */
export const When = ({ at }: { at: string }) => (
  <>
    {showTime(Date.parse(at))} <span class="dim">({ago(Date.parse(at), nodeNow())})</span>
  </>
)

/** timeLeft says when something ends, such as "in 1h30m". */
export const timeLeft = (end: string): string => `in ${showSpan(Math.max(1, Math.round((Date.parse(end) - nodeNow()) / 60e3)) * 60e3, 2)}`

/** NotEnabled stands in for a page that needs the built-in Alertmanager. */
export function NotEnabled() {
  return (
    <Card>
      <EmptyState icon="bellOff" title="This node has no built-in Alertmanager.">
        Start it with <code>--alertmanager.config.file=alertmanager.yml</code> to send notifications without a separate Alertmanager.
      </EmptyState>
    </Card>
  )
}

const columns: Column[] = [
  { title: 'Result', width: '64px', kind: 'state' },
  { title: 'Receiver', width: 'minmax(160px, 1fr)', kind: 'name' },
  { title: 'Group', width: 'minmax(160px, 3fr)', kind: 'text' },
  { title: 'Firing', width: '56px', number: true },
  { title: 'Resolved', width: '68px', number: true },
  { title: 'When', width: '250px', kind: 'text' },
]

function sentRow(s: Sent): Row {
  return {
    cells: [
      <Badge key="result" tone={s.error ? 'bad' : 'good'}>
        {s.error ? 'failed' : 'sent'}
      </Badge>,
      <>
        {s.receiver} <span class="dim">{s.integration}</span>
      </>,
      <Chips key="group" labels={Object.entries(s.groupLabels)} />,
      s.firing,
      s.resolved,
      <When key="when" at={s.at} />,
    ],
    below: s.error && <span class="bad">{s.error}</span>,
  }
}

/** History lists notifications, the newest first. empty is what it says without any. */
export function History({ label, sent, empty }: { label: string; sent: Sent[]; empty: string }) {
  const inUTC = useSetting(utc)
  const items = useMemo(() => sent.map((s, i) => ({ ...s, key: `${sent.length - i}\n` })), [sent, inUTC])
  if (!sent.length) return <EmptyState icon="bell" title={empty} />
  return <Rows label={label} columns={columns} items={items} keyOf={(s) => s.key} row={sentRow} />
}
