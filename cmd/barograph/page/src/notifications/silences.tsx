import { useMemo } from 'preact/hooks'
import { useAsk } from '../app/asked'
import { Narrow, NoMatch, type State } from '../app/narrow'
import { Loaded } from '../app/parts'
import { go, hrefTo, usePlace } from '../app/place'
import { type Column, type Row, Rows } from '../app/rows'
import { useSetting, utc } from '../app/settings'
import { showTime } from '../app/time'
import { user } from '../app/user'
import { searchable } from '../app/words'
import { Card, EmptyState } from '../ui/card'
import { Badge } from '../ui/marks'
import { change, mayChange, refreshInterval, type Silence } from './api'
import { SilenceForm } from './form'
import { showMatcher, showMatchers } from './matchers'
import { NotEnabled, timeLeft, useAction } from './parts'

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
  const asked = useAsk<Silence[]>(user.notifies ? 'api/v2/silences' : undefined, {}, refreshInterval)
  if (!user.notifies) return <NotEnabled />
  const onSaved = (id: string) => {
    asked.again()
    go('silences', { search: id })
  }
  const edit = params.get('edit')
  return (
    <Loaded asked={asked}>
      {(all) => {
        const old = all.find((s) => s.id === edit)
        if (!mayChange('silences') || !(old || params.has('matchers'))) return <List all={all} onEnded={asked.again} />
        return (
          <SilenceForm
            key={params.toString()}
            old={old}
            matchers={params.get('matchers') ?? ''}
            comment={params.get('comment') ?? ''}
            onSaved={onSaved}
          />
        )
      }}
    </Loaded>
  )
}

function List({ all, onEnded }: { all: Silence[]; onEnded(): void }) {
  const { run, notice } = useAction()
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
  const row = useMemo(() => (s: Silence) => silenceRow(s, () => run(() => change(`silence/${s.id}`).then(onEnded))), [inUTC])
  const create = mayChange('silences') && (
    <a class="button" href={hrefTo('silences', { matchers: '' })}>
      New silence
    </a>
  )
  if (!all.length)
    return (
      <Card>
        <EmptyState icon="bellOff" title="There are no silences.">
          <p>A silence mutes the alerts that it matches for some time.</p>
          {create}
        </EmptyState>
      </Card>
    )
  return (
    <Narrow label="Search silences" items={items} states={states} param="state" more={create}>
      {(found) => (
        <>
          {notice}
          {found.length ? (
            <Rows label="Silences" columns={columns} items={found} keyOf={(s) => s.id} row={row} />
          ) : (
            <NoMatch title="No silences match." param="state" />
          )}
        </>
      )}
    </Narrow>
  )
}

function silenceRow(s: Silence, end: () => void): Row {
  const { state } = s.status
  const actions =
    state === 'expired' ? (
      <a href={hrefTo('silences', { matchers: showMatchers(s.matchers), comment: s.comment })}>Recreate</a>
    ) : (
      <>
        {!s.alert && <a href={hrefTo('silences', { edit: s.id })}>Extend…</a>}{' '}
        <button type="button" class="silences-end" onClick={end}>
          End now
        </button>
      </>
    )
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
      mayChange('silences') && !s.foreign && actions,
    ],
  }
}
