import { useCallback, useMemo, useRef, useState } from 'preact/hooks'
import { useAsk } from '../app/asked'
import { changeLink, NoMatch, useSearch } from '../app/narrow'
import { Loaded, Search } from '../app/parts'
import { hrefTo, usePlace } from '../app/place'
import { type Column, type Row, Rows } from '../app/rows'
import { useSetting, utc } from '../app/settings'
import { ago, showTime } from '../app/time'
import { user } from '../app/user'
import { count } from '../explore/amounts'
import { plural } from '../status/plural'
import { nodeUrl, Snippet, shellWord } from '../status/snippet'
import { Card, EmptyState } from '../ui/card'
import { Icon } from '../ui/icon'
import { Badge, Chips } from '../ui/marks'
import { Deletion, mayDelete } from './deletion'
import { lastPushFailed, ownLabels, type PushedGroup, type PushedGroups, type PushedSeries, selectorOf, showPushed } from './groups'
import './pushes.css'

const refreshInterval = 15_000
// The most groups that the API returns at once.
const pageSize = 1000

const columns: Column[] = [
  { title: 'Job', width: 'minmax(140px, 2fr)', kind: 'name' },
  { title: 'Labels', width: 'minmax(160px, 5fr)', kind: 'text' },
  { title: 'State', width: '80px', kind: 'state' },
  { title: 'Last push', width: '110px', number: true },
  { title: 'Series', width: '64px', number: true },
]
const actions: Column = { title: 'Actions', width: '88px', kind: 'actions' }

/** Pushes lists the groups that were pushed with the Pushgateway's API. The node searches them, since there may be very many. */
export function Pushes() {
  const { params } = usePlace()
  const [typed, type] = useSearch()
  const search = params.get('search') ?? ''
  const after = params.get('after') ?? undefined
  const asked = useAsk<PushedGroups>('api/v1/pushed_groups', { search, after, limit: pageSize }, refreshInterval)
  const [doomed, setDoomed] = useState<PushedGroup>()
  const tools = useRef<HTMLDivElement>(null)
  const onSearch = (text: string) => {
    type(text)
    if (after) changeLink({ after: [] })
  }
  const onDeleted = () => {
    asked.again()
    tools.current?.querySelector('input')?.focus({ preventScroll: true }) // The button that had the focus is about to go.
  }
  const pageLink = (more: Record<string, string>) => hrefTo('pushed-groups', { ...(search && { search }), ...more })
  const { data } = asked
  return (
    <Card class="pushes">
      <div class="row status-tools" ref={tools}>
        <Search label="Search pushed groups" value={typed} onChange={onSearch} />
        <div class="row">
          {data && (
            <span class="dim">
              {!!asked.warnings?.length && 'At least '}
              {data.groups.length < data.total && `${count(data.groups.length)} of `}
              {plural(data.total, 'group')}
            </span>
          )}
          {after && (
            <a class="button" href={pageLink({})}>
              First page
            </a>
          )}
          {data?.next && (
            <a class="button" href={pageLink({ after: data.next })}>
              Next page
            </a>
          )}
        </div>
      </div>
      <Loaded asked={asked}>
        {({ groups }) =>
          groups.length > 0 ? (
            <Groups groups={groups} open={params.get('group')} onDelete={setDoomed} />
          ) : search || after ? (
            <NoMatch title="No groups match." param="after" />
          ) : (
            <NoGroups />
          )
        }
      </Loaded>
      {doomed && <Deletion group={doomed} onDeleted={onDeleted} onClose={() => setDoomed(undefined)} />}
    </Card>
  )
}

function NoGroups() {
  if (user.site?.standby)
    return (
      <EmptyState icon="server" title="A standby does not accept pushes.">
        The primary lists the pushed groups.
      </EmptyState>
    )
  const command = `echo 'backup_size_bytes 4096' | curl --data-binary @- ${shellWord(`${nodeUrl}/metrics/job/backup`)}`
  return (
    <EmptyState icon="download" title="No groups have been pushed.">
      Batch jobs can push their metrics to this node as they would to a Pushgateway.
      <Snippet text={command} label="the command" />
    </EmptyState>
  )
}

interface GroupsProps {
  groups: PushedGroup[]
  /** The path of the group whose series are shown. */
  open: string | null
  onDelete(group: PushedGroup): void
}

function Groups({ groups, open, onDelete }: GroupsProps) {
  const inUTC = useSetting(utc)
  const shown = useMemo(() => (mayDelete() ? [...columns, actions] : columns), [])
  const row = useCallback((g: PushedGroup) => groupRow(g, g.path === open, onDelete), [open, onDelete, inUTC])
  return <Rows label="Pushed groups" columns={shown} items={groups} keyOf={(g) => `${g.path}\n`} row={row} />
}

function groupRow(group: PushedGroup, open: boolean, onDelete: (group: PushedGroup) => void): Row {
  const { job, ...labels } = group.labels
  const pushed = Date.parse(group.lastPush ?? '')
  const failed = lastPushFailed(group)
  const cells = [
    <button key="job" type="button" class="pushes-job" aria-expanded={open} onClick={() => changeLink({ group: open ? [] : [group.path] })}>
      <Icon name={open ? 'down' : 'right'} />
      <span>{job}</span>
    </button>,
    <Chips key="labels" labels={Object.entries(labels)} />,
    <Badge key="state" tone={failed ? 'bad' : 'good'}>
      {failed ? 'rejected' : 'accepted'}
    </Badge>,
    pushed > 0 ? (
      <span key="age" title={showTime(pushed)}>
        {ago(pushed)}
      </span>
    ) : (
      'never'
    ),
    count(group.series),
  ]
  if (mayDelete())
    cells.push(
      <button
        key="delete"
        type="button"
        class="pushes-delete"
        aria-label={`Delete ${selectorOf(group.labels)}`}
        onClick={() => onDelete(group)}
      >
        <Icon name="trash" />
        Delete
      </button>,
    )
  const below = (failed || open) && (
    <>
      {failed && <Rejection group={group} />}
      {open && <SeriesList group={group} />}
    </>
  )
  return { cells, kind: open ? 'whole' : undefined, below: below || undefined }
}

function Rejection({ group: { lastFailure = '', lastFailureReason } }: { group: PushedGroup }) {
  return (
    <div class="bad">
      The push of {showTime(Date.parse(lastFailure))} was rejected
      {lastFailureReason ? `: ${lastFailureReason}` : '. Its sender was told why.'}
    </div>
  )
}

function SeriesList({ group }: { group: PushedGroup }) {
  const asked = useAsk<{ series: PushedSeries[]; total: number }>('api/v1/pushed_groups/series', { path: group.path }, refreshInterval)
  return (
    <div class="pushes-series">
      <Loaded asked={asked}>
        {({ series, total }) => (
          <>
            {series.map((s) => (
              <div key={selectorOf(s.labels)} class="pushes-sample">
                <span>
                  <a href={hrefTo('query', { 'g0.expr': selectorOf(s.storedLabels ?? s.labels) })}>{s.labels.__name__}</a>{' '}
                  <Chips labels={ownLabels(s, group)} />
                </span>
                <span class="dim">{s.help ? `${s.type}: ${s.help}` : s.type}</span>
                <Value series={s} />
              </div>
            ))}
            {total === 0 && <p class="dim">This group has no series.</p>}
            {total > series.length && (
              <p class="dim">
                Showing {count(series.length)} of {count(total)} series.
              </p>
            )}
          </>
        )}
      </Loaded>
    </div>
  )
}

function Value({ series }: { series: PushedSeries }) {
  const [digits, ...date] = showPushed(series).split(' ')
  return (
    <span class="number">
      <span class="pushes-value">{digits}</span> {date.join(' ')}
    </span>
  )
}
