import { useAsk } from '../app/asked'
import { hrefTo } from '../app/place'
import { useSetting, utc } from '../app/settings'
import { ago, showSpan, showTime } from '../app/time'
import { ifAllowed } from '../app/user'
import { Icon } from '../ui/icon'

interface Rule {
  name: string
  query: string
  duration: number
  annotations?: Record<string, string>
  alerts?: { state: string; activeAt?: string; annotations?: Record<string, string> }[]
}

/** AlertLine says of the alert whose link was followed since when it fires, and what it means. */
export function AlertLine({ expr, onSince }: { expr: string; onSince(time: number): void }) {
  useSetting(utc)
  const { data } = useAsk<{ groups: { rules: Rule[] }[] }>(ifAllowed('api/v1/rules'), { type: 'alert' }, 15e3)
  const rules = (data?.groups ?? []).flatMap((g) => g.rules).filter((r) => squeezed(r.query) === squeezed(expr))
  return rules.map((r, i) => <One key={i} rule={r} onSince={onSince} />)
}

const squeezed = (text: string) => text.replace(/\s+/g, '')

function One({ rule, onSince }: { rule: Rule; onSince(time: number): void }) {
  const alerts = rule.alerts ?? []
  const firing = alerts.filter((a) => a.state === 'firing')
  const active = firing.length ? firing : alerts.filter((a) => a.state === 'pending')
  const since = Math.min(...active.map((a) => Date.parse(a.activeAt ?? '')).filter((t) => t > 0))
  const notes = active[0]?.annotations ?? {}
  const held = rule.duration > 0 ? ` It fires when the condition has been true for ${showSpan(rule.duration * 1000)}.` : ''
  const count = active.length > 1 ? ` for ${active.length} series` : ''
  const summary = notes.summary ?? notes.description ?? notes.message
  return (
    <div class={'notice query-notice query-alert' + (firing.length ? ' bad' : active.length ? ' warn' : '')}>
      <Icon name="bell" />
      <div>
        <b>
          <a href={hrefTo('alerts', { search: rule.name })}>{rule.name}</a> {firing.length ? 'is firing' : active.length ? 'is pending' : 'is not firing'}
          {count}.
        </b>
        {active.length > 0 && (
          <>
            {' '}
            The condition has been true since{' '}
            <button type="button" class="query-since" title="Graph the time since then" onClick={() => onSince(since)}>
              {showTime(since)}
            </button>{' '}
            ({ago(since)}).
          </>
        )}
        {!firing.length && held}
        {summary && <div>{summary}</div>}
      </div>
      {/^https?:\/\//.test(notes.runbook_url ?? '') && (
        <a class="button small" href={notes.runbook_url}>
          Runbook
          <Icon name="external" />
        </a>
      )}
    </div>
  )
}
