import { useMemo, useState } from 'preact/hooks'
import { useAsk } from '../app/asked'
import { type Column, type Row, Rows } from '../app/rows'
import { ago, showSpan, showTime } from '../app/time'
import { ifAllowed, user } from '../app/user'
import { Card, EmptyState } from '../ui/card'
import { Badge, Chips, type Tone } from '../ui/marks'
import { type Firing, type Muting, mutingOf, refreshInterval, type Sent, type Silence } from './api'
import './notifications.css'

/** useFiring loads the firing alerts and their silences, if the node has the built-in Alertmanager. */
export function useFiring() {
  const alerts = useAsk<Firing[]>(user.notifies ? ifAllowed('api/v2/alerts') : undefined, {}, refreshInterval)
  const asked = useAsk<Silence[]>(user.notifies ? ifAllowed('api/v2/silences') : undefined, { expired: false }, refreshInterval)
  const silences = useMemo(() => new Map(asked.data?.map((s) => [s.id, s])), [asked.data])
  const again = () => {
    alerts.again()
    asked.again()
  }
  const byFingerprint = useMemo(() => new Map(alerts.data?.map((a) => [a.fingerprint, a])), [alerts.data])
  return { alerts, silences, byFingerprint, again, muting: (a: Firing) => mutingOf(a, silences) }
}

/** useAction runs one change at a time, and keeps its error. */
export function useAction() {
  const [state, set] = useState<{ pending?: boolean; error?: string }>({})
  const run = async (action: () => Promise<unknown>) => {
    if (state.pending) return
    set({ pending: true })
    try {
      await action()
      set({})
    } catch (e) {
      set({ error: (e as Error).message })
    }
  }
  const notice = state.error && (
    <p role="alert" class="notice bad">
      {state.error}
    </p>
  )
  return { run, pending: !!state.pending, notice, dismiss: () => state.error && set({}) }
}

const tones: Record<Muting, Tone | undefined> = {
  firing: 'bad',
  acknowledged: 'info',
  silenced: undefined,
  inhibited: undefined,
  muted: undefined,
}

export const mutingBadge = (muting: Muting) => <Badge tone={tones[muting]}>{muting}</Badge>

/** When shows a time, and how long ago that was. */
export const When = ({ at }: { at: string }) => (
  <>
    {showTime(Date.parse(at))} <span class="dim">({ago(Date.parse(at))})</span>
  </>
)

/** timeLeft says when something ends, such as "in 1h30m". */
export const timeLeft = (end: string): string => `in ${showSpan(Math.max(1, Math.round((Date.parse(end) - Date.now()) / 60e3)) * 60e3, 2)}`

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

/** History lists notifications, the newest first. */
export function History({ label, sent }: { label: string; sent: Sent[] }) {
  const items = useMemo(() => sent.map((s, i) => ({ ...s, key: `${sent.length - i}\n` })), [sent])
  return <Rows label={label} columns={columns} items={items} keyOf={(s) => s.key} row={sentRow} />
}
