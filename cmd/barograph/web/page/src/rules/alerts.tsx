import { useMemo } from 'preact/hooks'
import { type Asked, useAsk } from '../app/asked'
import { Narrow, NoMatch, type State, sameText } from '../app/narrow'
import { Loaded } from '../app/parts'
import { hrefTo } from '../app/place'
import { type Column, type Row, Rows } from '../app/rows'
import { useSetting, utc } from '../app/settings'
import { showSpan, showTime } from '../app/time'
import { user } from '../app/user'
import type { Labels } from '../app/words'
import { type Firing, type Muting, ruleKey } from '../notifications/api'
import { mutingBadge, useFiring } from '../notifications/parts'
import { plural } from '../status/plural'
import { Card, EmptyState } from '../ui/card'
import { Badge, Chips } from '../ui/marks'
import { type AlertRow, alertRows, failureOf, type Group, queryParams, severityName } from './groups'
import { isLink, silenceURL } from './links'
import { nameWidth, ruleLinks, severityBadge, severityTone, showValue, stateMark } from './marks'

const states: State[] = [
  { code: 'firing', title: 'firing', tone: 'bad' },
  { code: 'err', title: 'failing', tone: 'bad', rare: true },
  { code: 'pending', title: 'pending', tone: 'warn' },
  { code: 'unknown', title: 'not run yet', rare: true },
  { code: 'inactive', title: 'inactive' },
]

const columnsFor = (name: string): Column[] => [
  { title: 'State', width: '76px', kind: 'state' },
  { title: 'Severity', width: '72px', kind: 'state' },
  { title: 'Alert', width: name, kind: 'name' },
  { title: 'Details', width: 'minmax(120px, 1fr)', kind: 'text' },
  { title: 'Active for', width: '84px', number: true },
  { title: 'Value', width: '68px', number: true },
  { title: 'Links', width: 'minmax(60px, 192px)', kind: 'actions' },
]

/** Alerts lists alerts, and the alerting rules that have none. */
export function Alerts() {
  const asked = useAsk<{ groups: Group[] }>('api/v1/rules', { type: 'alert', sent_labels: user.alertmanagerUrl ? true : undefined }, 10e3)
  const inUTC = useSetting(utc)
  const firing = useFiring()
  const { rows: plain, common } = useMemo(() => alertRows(asked.last?.groups ?? []), [asked.last])
  const rows = useMemo(() => withMuting(plain, firing.alerts.data, firing.muting), [plain, firing.alerts.data, firing.silences])
  const row = useMemo(() => (r: NotifiedRow) => alertRow(r), [inUTC])
  const width = useMemo(() => nameWidth(rows.map((r) => r.name)), [rows])
  const columns = useMemo(() => columnsFor(width), [width])
  const shared = Object.entries(common)
  return (
    <Loaded asked={asked}>
      {() =>
        rows.length ? (
          <Narrow label="Search alerts" items={rows} states={states} param="state" more={<Severities rows={rows} />}>
            {(found) => (
              <>
                <ScopeNote />
                <NotifiedNote alerts={firing.alerts} />
                {shared.length > 0 && (
                  <p class="rules-common">
                    <span class="dim">Common labels:</span> <Chips labels={shared} />
                  </p>
                )}
                {found.length ? (
                  <Rows label="Alerts" columns={columns} items={found} keyOf={(r) => r.key} same={sameText} row={row} />
                ) : (
                  <NoMatch title="No alerts match." param="state" />
                )}
              </>
            )}
          </Narrow>
        ) : (
          <Card>
            <ScopeNote />
            <NotifiedNote alerts={firing.alerts} />
            <EmptyState icon="bell" title={user.scope ? 'You have no alerting rules of your own.' : 'There are no alerting rules.'}>
              Load a rule file with <code>barograph rules load</code>, or list it under <code>rule_files</code>. You can{' '}
              <a href={hrefTo('backtest')}>backtest an alert</a> first.
            </EmptyState>
          </Card>
        )
      }
    </Loaded>
  )
}

/** NotifiedRow also has what the built-in Alertmanager knows of a firing alert. */
type NotifiedRow = AlertRow & { notified?: { id: string; muting: Muting } }

function withMuting(rows: AlertRow[], all: Firing[] | undefined, mutingOf: (a: Firing) => Muting): NotifiedRow[] {
  if (!all?.length) return rows
  const own = new Map(all.filter((a) => a.rule).map((a) => [ruleKey(a.owner, a.labels, a.labelsBefore), a]))
  return rows.map((r) => {
    const found = r.state === 'firing' && r.alert && own.get(ruleKey(r.group.owner, r.alert.labels))
    return found ? { ...r, text: `${r.text}\n${mutingOf(found)}`, notified: { id: found.id, muting: mutingOf(found) } } : r
  })
}

/** NotifiedNote says what this page lacks of the built-in Alertmanager: the alerts of other servers, or everything. */
function NotifiedNote({ alerts }: { alerts: Asked<Firing[]> }) {
  if (alerts.error) {
    return (
      <p role="status" class="notice warn">
        It is unknown which alerts are silenced, and whether other servers have posted any. {alerts.error.message}
      </p>
    )
  }
  const posted = alerts.data?.filter((a) => !a.rule).length
  if (!posted) return null
  return (
    <p class="notice">
      <a href={hrefTo('notifications')}>Notifications</a> also lists {plural(posted, 'alert')} from other servers.
    </p>
  )
}

/** ScopeNote tells scoped users that a short list does not mean that all is well. */
function ScopeNote() {
  if (!user.scope) return null
  return (
    <p class="notice">
      Only the alerts of your own rules, and yours of central rules, are shown. Other owners’ rules may also be firing for your series.
    </p>
  )
}

/** Severities counts the firing alerts by severity. The rows are sorted, so the most urgent comes first. */
function Severities({ rows }: { rows: AlertRow[] }) {
  const counts = new Map<string, number>()
  for (const { state, severity } of rows) if (state === 'firing' && severity) counts.set(severity, (counts.get(severity) ?? 0) + 1)
  if (!counts.size) return null
  return (
    <span class="row">
      <span class="dim">Firing:</span>
      {[...counts].slice(0, 6).map(([severity, n]) => (
        <Badge key={severity} tone={severityTone(severity)}>
          {n} {severityName(severity)}
        </Badge>
      ))}
    </span>
  )
}

function alertRow({ state, name, rule, group, severity, labels, alert, since, notified }: NotifiedRow): Row {
  const graph = group.central
    ? queryParams(`ALERTS{alertname=${JSON.stringify(name)}}`, since)
    : { ...queryParams(rule.query, since, group), 'g0.alert': alert?.linkId ?? '1' }
  const link = (
    <a href={hrefTo('query', graph)} title="Show the graph" class="rules-name">
      {name}
    </a>
  )
  const shown = state === 'err' ? stateMark('failing') : state === 'unknown' ? stateMark(state, 'not run') : stateMark(state)
  if (!alert) {
    const failure = failureOf(rule)
    const details = (
      <>
        <Chips labels={labels} />
        <code class="dim">{rule.query}</code>
        {failure && <div class="bad rules-note">{failure}</div>}
      </>
    )
    return {
      kind: failure ? 'whole' : undefined,
      cells: [shown, severityBadge(severity, false), link, details, '', '', ruleLinks(group, rule, rule.annotations)],
    }
  }
  return {
    kind: `whole rules-${severityTone(severity)}${state === 'firing' ? ' rules-firing' : ''}`,
    cells: [
      shown,
      severityBadge(severity, true),
      link,
      <>
        {notes(alert.annotations)}
        {notified && notified.muting !== 'firing' && (
          <div>
            {mutingBadge(notified.muting)}{' '}
            <span class="dim">{notified.muting === 'muted' ? 'Some routes are muted.' : 'Nobody is notified.'}</span>
          </div>
        )}
        <Chips labels={labels} />
      </>,
      <>
        <ActiveFor at={since} wait={state === 'pending' ? (rule.duration ?? 0) * 1000 : 0} />
        {alert.keepFiringSince && (
          <div class="dim" title="The condition no longer holds, but keep_firing_for has not passed yet.">
            recovering
          </div>
        )}
      </>,
      group.central ? '' : showValue(alert.value),
      <>
        {ruleLinks(group, rule, alert.annotations)}
        {notified && (
          <a
            href={hrefTo('notifications', { alert: notified.id })}
            title="Show this alert's notifications, or acknowledge or silence it"
            class="rules-link"
          >
            Notifications
          </a>
        )}
        {alert.sentLabels && user.alertmanagerUrl && (
          <a
            href={silenceURL(user.alertmanagerUrl, alert.sentLabels)}
            target="_blank"
            rel="noreferrer"
            title="Create a silence in Alertmanager"
            class="rules-link"
          >
            Silence
          </a>
        )}
      </>,
    ],
  }
}

/** notes are the annotations that are text: first the summary, then the description, then the others with their names. */
function notes({ summary, description, ...others }: Labels) {
  const all = Object.entries({ summary, description, ...others }).filter(([name, text]) => text && !isLink(name, text))
  return all.map(([name, text], i) => (
    <div key={name} class={i ? 'rules-note dim' : 'rules-note'}>
      {Object.hasOwn(others, name) && name !== 'message' && `${name}: `}
      {text?.trim()}{' '}
    </div>
  ))
}

/** ActiveFor shows how long the condition has held, and for a pending alert how long it must hold. */
function ActiveFor({ at, wait }: { at: number; wait: number }) {
  if (!at) return null
  const age = Math.max(0, Date.now() - at)
  return (
    <span title={`Since ${showTime(at)}`}>
      {showSpan(Math.floor(age / 1000) * 1000, 1)}
      {wait > 0 && <span class="dim"> of {showSpan(wait)}</span>}
    </span>
  )
}
