import { useAsk } from '../app/asked'
import { Loaded } from '../app/parts'
import { hrefTo } from '../app/place'
import { useSetting, utc } from '../app/settings'
import { ago, showSpan, showTime } from '../app/time'
import { ifAllowed, user } from '../app/user'
import type { Labels } from '../app/words'
import type { Firing } from '../notifications/api'
import { type Alert, failureOf, type Group, type Rule } from '../rules/groups'
import { findLinked, type Linked } from '../rules/linked'
import { runbookOf } from '../rules/links'
import { Icon } from '../ui/icon'
import { Chips } from '../ui/marks'

const refreshInterval = 15_000

interface AlertLineProps {
  expr: string
  /** The alert that the link names. Without one, the link is that of a rule. */
  linkId?: string
  onSince(time: number): void
}

/** AlertLine says of the alert whose link was followed since when it fires, and what it means. */
export function AlertLine({ expr, linkId, onSince }: AlertLineProps) {
  const asked = useAsk<{ groups: Group[] }>(ifAllowed('api/v1/rules'), { type: 'alert' }, refreshInterval)
  // The graph below has a placeholder of its own.
  return (
    <Loaded asked={{ ...asked, loading: false }}>
      {({ groups }) => {
        const found = findLinked(groups, expr, linkId)
        if (!found.length && linkId) return <NoRule />
        return found.map((linked, i) => <Line key={i} {...linked} linkId={linkId} onSince={onSince} />)
      }}
    </Loaded>
  )
}

/** absence says why the linked alert is not shown. A user with a scope can't tell one that has ended from one that is hidden. */
const absence = () =>
  user.scope ? 'The alert of this link is not among the active alerts that you may see.' : 'The alert of this link is not active any more.'

function NoRule() {
  return (
    <p class="notice query-notice">
      <Icon name="bell" />
      <span>{user.scope ? absence() : 'The alert of this link is not active here, and no rule has its expression.'}</span>
    </p>
  )
}

/** useResolved looks for the alert of a link among those that the built-in Alertmanager has seen resolve. */
function useResolved(linkId?: string): Firing | undefined {
  const { data } = useAsk<Firing[]>(linkId && user.notifies ? ifAllowed('api/v2/history/alerts') : undefined, {}, refreshInterval)
  return data?.find((a) => URL.parse(a.generatorURL ?? '')?.searchParams.get('g0.alert') === linkId)
}

function Line({ rule, alert, linkId, onSince }: Linked & Omit<AlertLineProps, 'expr'>) {
  const named = !!linkId
  const resolved = useResolved(alert ? undefined : linkId)
  const subject = alert ?? resolved
  const notes = subject?.annotations ?? withoutTemplates(rule.annotations)
  const summary = notes.summary ?? notes.description ?? notes.message
  const runbook = runbookOf(notes)
  const state = named ? alert?.state : rule.state
  const failure = failureOf(rule)
  return (
    <div class={`notice query-notice query-alert ${state === 'firing' ? 'bad' : state === 'pending' ? 'warn' : ''}`}>
      <Icon name="bell" />
      <div>
        {resolved ? (
          <b>
            The alert of this link <a href={hrefTo('notifications', { alert: resolved.id })}>has resolved</a>.{' '}
          </b>
        ) : (
          named && !alert && rule.state !== 'unknown' && <b>{absence()} </b>
        )}
        <b>
          <a href={hrefTo('alerts', { search: rule.name })}>{rule.name}</a> {alert ? `is ${alert.state}` : ruleStatus(rule, named)}.
        </b>
        {alert && <Since alert={alert} onSince={onSince} />}
        {state !== 'firing' && !!rule.duration && ` It fires when the condition has been true for ${showSpan(rule.duration * 1000)}.`}
        {summary && <div>{summary}</div>}
        {subject && <Chips labels={Object.entries(subject.labels).filter(([name]) => name !== 'alertname')} />}
        {failure && <div class="bad">The rule is failing: {failure}</div>}
      </div>
      {runbook && (
        <a class="button small" href={runbook}>
          Runbook
          <Icon name="external" />
        </a>
      )}
    </div>
  )
}

/** withoutTemplates returns the annotations of a rule that are the same for all its alerts. */
const withoutTemplates = (annotations: Labels = {}): Labels =>
  Object.fromEntries(Object.entries(annotations).filter(([, text]) => !text.includes('{{')))

function ruleStatus({ state, alerts }: Rule, others: boolean): string {
  if (state === 'unknown') return 'has not been evaluated yet'
  const count = alerts?.filter((a) => a.state === state).length
  return count ? `is ${state} for ${count} ${others ? 'other ' : ''}series` : 'is not firing'
}

function Since({ alert, onSince }: { alert: Alert; onSince(time: number): void }) {
  useSetting(utc)
  const since = Date.parse(alert.activeAt ?? '')
  if (!since) return null
  return (
    <>
      {' '}
      The condition has been true since{' '}
      <button type="button" class="query-since" title="Graph the time since then" onClick={() => onSince(since)}>
        {showTime(since)}
      </button>{' '}
      ({ago(since)}).
    </>
  )
}
