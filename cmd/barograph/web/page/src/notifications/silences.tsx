import { useMemo, useState } from 'preact/hooks'
import { ActionButton, isRepeat } from '../app/action'
import { useAsk } from '../app/asked'
import { Narrow, NoMatch, type State } from '../app/narrow'
import { Loaded } from '../app/parts'
import { hrefTo, usePlace } from '../app/place'
import { type Column, type Row, Rows } from '../app/rows'
import { useSetting, utc } from '../app/settings'
import { showTime } from '../app/time'
import { user } from '../app/user'
import { searchable } from '../app/words'
import { Card, EmptyState } from '../ui/card'
import { Badge } from '../ui/marks'
import { endSilence, mayChange, refreshInterval, type Silence } from './api'
import type { Purpose } from './draft'
import { SilenceForm } from './form'
import { showMatcher, showMatchers } from './matchers'
import { NotEnabled, timeLeft } from './parts'

const states: State[] = [
  { code: 'active', title: 'active', tone: 'good' },
  { code: 'pending', title: 'pending', tone: 'warn' },
  { code: 'expired', title: 'expired' },
]

const columns: Column[] = [
  { title: 'State', width: '72px', kind: 'state' },
  { title: 'Comment', width: 'minmax(140px, 2fr)', kind: 'name' },
  { title: 'Matchers', width: 'minmax(160px, 3fr)', kind: 'text' },
  { title: 'Created by', width: '110px' },
  { title: 'Ends', width: '170px', number: true },
  { title: 'Actions', width: '140px', kind: 'actions' },
]

/** Silences lists the silences, or shows the form for one. */
export function Silences() {
  const { params } = usePlace()
  const [restarts, setRestarts] = useState(0)
  if (!user.notifies) return <NotEnabled />
  if (!['edit', 'recreate', 'matchers'].some((name) => params.has(name))) return <ListPage />
  return <FormPage key={`${params} ${restarts}`} params={params} restart={() => setRestarts(restarts + 1)} />
}

// Each page has its own request, so that neither begins with the silences as they were before the other.
const useSilences = () => useAsk<Silence[]>('api/v2/silences', {}, refreshInterval)

function ListPage() {
  const asked = useSilences()
  return <Loaded asked={asked}>{(all) => <List all={all} refresh={asked.again} />}</Loaded>
}

function FormPage({ params, restart }: { params: URLSearchParams; restart(): void }) {
  const asked = useSilences()
  const id = params.get('edit') ?? params.get('recreate')
  const purpose: Purpose = params.has('edit') ? 'edit' : params.has('recreate') ? 'recreate' : 'create'
  const linked = { matchers: params.get('matchers') ?? '', comment: params.get('comment') ?? '' }
  const form = (all: Silence[]) => {
    const old = all.find((s) => s.id === id)
    const refusal = whyNoForm(purpose, old)
    if (!refusal) return <SilenceForm purpose={purpose} old={old} linked={linked} refresh={asked.again} restart={restart} />
    return (
      <p class="notice warn">
        {refusal} <a href={hrefTo('silences')}>Show all silences</a>
      </p>
    )
  }
  return <Loaded asked={asked}>{form}</Loaded>
}

/** whyNoForm says why the form of a link cannot be shown, if so. */
function whyNoForm(purpose: Purpose, old?: Silence): string | undefined {
  if (user.site?.standby) return 'This is a standby. Change silences at the primary.'
  if (!mayChange('silences')) return 'You do not have permission to change silences.'
  if (purpose === 'create') return undefined
  if (!old) return user.scope ? 'That silence is not among those that you can see.' : 'That silence does not exist any more.'
  if (old.foreign) return 'That silence belongs to someone else.'
  if (purpose === 'edit') return old.alert ? 'An acknowledgement cannot be changed.' : undefined
  return old.status.state === 'expired' ? undefined : 'That silence has not ended, so it cannot be recreated.'
}

function List({ all, refresh }: { all: Silence[]; refresh(): void }) {
  const inUTC = useSetting(utc)
  const items = useMemo(
    () =>
      all.map((s) => ({
        ...s,
        state: s.status.state,
        text: searchable([s.id, s.comment, s.createdBy, s.owner, ...s.matchers.map(showMatcher)]),
      })),
    [all],
  )
  const row = useMemo(() => (s: Silence) => silenceRow(s, refresh), [inUTC])
  const create = mayChange('silences') && (
    <a class="button" href={hrefTo('silences', { matchers: '' })}>
      New silence
    </a>
  )
  if (!all.length)
    return (
      <Card>
        <EmptyState icon="bellOff" title={user.scope ? 'There are no silences that you can see.' : 'There are no silences.'}>
          <p>A silence mutes the alerts that it matches for some time.</p>
          {create}
        </EmptyState>
      </Card>
    )
  return (
    <Narrow label="Search silences" items={items} states={states} param="state" more={create}>
      {(found) =>
        found.length ? (
          <Rows label="Silences" columns={columns} items={found} keyOf={(s) => s.id} row={row} />
        ) : (
          <NoMatch title="No silences match." param="state" />
        )
      }
    </Narrow>
  )
}

/** ignoreRepeat is for a link that moves under the pointer when a silence is ended. */
function ignoreRepeat(click: MouseEvent) {
  if (isRepeat(click)) click.preventDefault()
}

function Actions({ silence: s, refresh }: { silence: Silence; refresh(): void }) {
  if (s.status.state === 'expired') {
    return (
      <a href={hrefTo('silences', { recreate: s.id })} onClick={ignoreRepeat}>
        Recreate
      </a>
    )
  }
  const subject = `the silence ${showMatchers(s.matchers)}`
  const end = async () => {
    await endSilence(s.id)
    return `Ended ${subject}.`
  }
  return (
    <>
      {!s.alert && (
        <a href={hrefTo('silences', { edit: s.id })} onClick={ignoreRepeat}>
          Extend…
        </a>
      )}{' '}
      <ActionButton name={`End ${subject}`} id={s.id} task={end} onEnd={refresh} busy="Ending…" class="silences-end">
        End now
      </ActionButton>
    </>
  )
}

function silenceRow(s: Silence, refresh: () => void): Row {
  const { state } = s.status
  return {
    kind: 'whole',
    cells: [
      <Badge key="state" tone={state === 'active' ? 'good' : state === 'pending' ? 'warn' : undefined}>
        {state}
      </Badge>,
      s.comment,
      <>
        {s.matchers.map(showMatcher).map((text) => (
          <span key={text} class="chip">{`${text} `}</span>
        ))}
        {s.foreign && <div class="dim">It belongs to someone else, and may have more matchers.</div>}
        {s.owner && !user.scope && <div class="dim">It covers only the alerts of {s.owner}.</div>}
      </>,
      s.createdBy,
      <>
        {s.alert && state === 'active' ? 'when the alert resolves' : showTime(Date.parse(s.endsAt))}
        {!s.alert && state === 'active' && <div class="dim">{timeLeft(s.endsAt)}</div>}
        {state === 'pending' && <div class="dim">from {showTime(Date.parse(s.startsAt))}</div>}
      </>,
      mayChange('silences') && !s.foreign && <Actions key={s.id} silence={s} refresh={refresh} />,
    ],
  }
}
