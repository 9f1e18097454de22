import { useEffect, useMemo, useState } from 'preact/hooks'
import { isRepeat } from '../app/action'
import { useAsk } from '../app/asked'
import { Failure, Loaded } from '../app/parts'
import { go, hrefTo, usePlace } from '../app/place'
import { readSpan, showSpan } from '../app/time'
import { may, user } from '../app/user'
import { Editor } from '../query/editor'
import { TimePicker } from '../time/picker'
import type { Range } from '../time/times'
import { Card, EmptyState } from '../ui/card'
import { Toggle } from '../ui/controls'
import { Icon } from '../ui/icon'
import { Badge, Chips, Meter } from '../ui/marks'
import './backtest.css'
import { type Draft, readDraft, requestOf, ruleDraft, writeDraft } from './draft'
import type { Group } from './groups'
import { findLinked, type Linked } from './linked'
import { backtestHref, backtestParams } from './links'
import { Outcome } from './outcome'
import { backtestPath, type Running, useBacktest } from './running'

const week = 7 * 86400e3

/** Backtest shows when an expression or an alerting rule would have fired. */
export function Backtest() {
  const { page, params } = usePlace()
  if (page !== 'backtest') return null // The parameters are already those of the next page.
  if (!may(backtestPath, 'POST')) return <p class="notice">You don’t have permission to run backtests.</p>
  return (
    <div class="stack">
      {params.has('alert') ? (
        <OfAlert expr={params.get('expr') ?? ''} linkId={params.get('alert') ?? ''} />
      ) : params.get('rule_group') ? (
        <OfRule params={params} />
      ) : (
        <Trial params={params} base={ruleDraft()} />
      )}
    </div>
  )
}

/** OfAlert leads from the graph of an alert to the backtest of its rule. If that is one of several, the user chooses. */
function OfAlert({ expr, linkId }: { expr: string; linkId: string }) {
  const asked = useAsk<{ groups: Group[] }>('api/v1/rules', { type: 'alert' })
  const found = useMemo(() => asked.last && findLinked(asked.last.groups, expr, linkId), [asked.last, expr, linkId])
  useEffect(() => {
    if (!found || found.length > 1) return
    const [only] = found
    // Of a central rule, a user with a scope sees only the duration.
    const settings = { expr, ...(!!only?.rule.duration && { for: showSpan(only.rule.duration * 1000) }) }
    go('backtest', only && !only.group.central ? backtestParams(only.group, only.rule) : settings, true)
  }, [found])
  return <Loaded asked={asked}>{() => found && found.length > 1 && <Choice rules={found} />}</Loaded>
}

function Choice({ rules }: { rules: Linked[] }) {
  return (
    <Card title="Several rules have this expression">
      {rules.map(({ group, rule }) => (
        <p key={backtestHref(group, rule)}>
          <a href={backtestHref(group, rule)}>{rule.name}</a> <span class="dim">in {group.name}</span>{' '}
          {!!rule.duration && `for ${showSpan(rule.duration * 1000)} `}
          <Chips labels={Object.entries(rule.labels)} />
        </p>
      ))}
    </Card>
  )
}

/** OfRule begins with the settings of an existing rule. If there is no such rule, the backtest's error says so. */
function OfRule({ params }: { params: URLSearchParams }) {
  const [file, groupName, name, owner] = ['file', 'rule_group', 'rule_name', 'owner'].map((key) => params.get(key) ?? undefined)
  const filter = { 'file[]': file, 'rule_group[]': groupName, 'rule_name[]': name, owner, type: 'alert', exclude_alerts: true }
  const asked = useAsk<{ groups: Group[] }>('api/v1/rules', filter)
  return (
    <Loaded asked={asked}>
      {({ groups }) => {
        const group = groups.find((g) => g.name === groupName && g.file === file && (g.owner === owner || !!user.scope))
        const rule = group?.rules[Number(params.get('rule_index'))]
        return <Trial params={params} base={ruleDraft(group, rule)} name={rule?.name} group={rule && group} />
      }}
    </Loaded>
  )
}

interface TrialProps {
  params: URLSearchParams
  /** The settings, the name and the group of the existing rule, if there is one. */
  base: Draft
  name?: string
  group?: Group
}

function Trial({ params, base, name, group }: TrialProps) {
  const request = String(requestOf(params))
  const linked = useMemo(() => readDraft(params, base), [request, JSON.stringify(base)])
  const [draft, setDraft] = useState(linked)
  useEffect(() => setDraft(linked), [linked])
  const range: Range = { range: readSpan(params.get('range') ?? '') || week, end: Number(params.get('end')) * 1000 || undefined }
  const [repeats, setRepeats] = useState(0)
  const running = useBacktest(`${request} ${range.range} ${range.end} ${repeats}`, () => {
    if (!params.get('expr') && !params.get('rule_group')) return undefined
    const end = range.end ?? Date.now()
    return new URLSearchParams(`${request}&start=${Math.max(0, end - range.range) / 1000}&end=${end / 1000}`)
  })
  const run = (settings: Draft, { range: length, end }: Range = range) => {
    const next = writeDraft(params, settings, base)
    for (const [key, value] of Object.entries({ range: length !== week && showSpan(length), end: end && String(end / 1000) })) {
      if (value) next.set(key, value)
      else next.delete(key)
    }
    if (String(requestOf(next)) === request && length === range.range && end === range.end) setRepeats(repeats + 1)
    else go('backtest', next)
  }
  const edit = (key: keyof Draft, text: string) => setDraft((d) => ({ ...d, [key]: text }))
  const report = running.answer?.data
  const duration = (key: keyof Draft, label: string, seconds?: number) => (
    <label class="field">
      <span>{label}</span>
      <input
        name={key}
        value={draft[key]}
        placeholder={seconds === undefined ? 'default' : showSpan(seconds * 1000)}
        autocomplete="off"
        spellcheck={false}
        onInput={(e) => edit(key, e.currentTarget.value)}
      />
    </label>
  )
  return (
    <>
      <Card>
        <form
          class="backtest-form"
          onSubmit={(e) => {
            e.preventDefault()
            run(draft)
          }}
        >
          <div class="row backtest-head">
            <h2>{name ?? 'When would this alert have fired?'}</h2>
            {group && <span class="dim">in {group.name}</span>}
            {group && JSON.stringify(draft) !== JSON.stringify(base) && <Badge tone="info">modified</Badge>}
            <TimePicker range={range} onChange={(r) => run(draft, r)} />
          </div>
          <div class="backtest-expression">
            <Editor
              value={linked.expr}
              focused={!linked.expr}
              wait={false}
              earlier={() => []}
              onInput={(expr) => edit('expr', expr)}
              onRun={(expr) => run({ ...draft, expr })}
              onStop={running.cancel}
            />
            <button type="submit" class="main" onClick={(click) => isRepeat(click) && click.preventDefault()}>
              <Icon name="play" />
              Run
            </button>
          </div>
          <div class="backtest-options">
            {duration('for', 'For', 0)}
            {duration('keep_firing_for', 'Keep firing for', 0)}
            {duration('interval', 'Interval', params.has('interval') ? undefined : report?.interval)}
            {duration('query_offset', 'Query offset', params.has('query_offset') ? undefined : report?.queryOffset)}
            <label class="field backtest-labels">
              <span>Labels, one per line</span>
              <textarea
                name="labels"
                rows={Math.min(6, draft['label[]'].split('\n').length)}
                value={draft['label[]']}
                placeholder="e.g. severity=warning"
                spellcheck={false}
                onInput={(e) => edit('label[]', e.currentTarget.value)}
              />
            </label>
            {(user.regions || linked.global === 'true') && (
              <Toggle on={draft.global === 'true'} onChange={(on) => edit('global', String(on))} title="Evaluate it as a global rule">
                All regions
              </Toggle>
            )}
          </div>
        </form>
      </Card>
      {running.answer ? (
        <Outcome
          answer={running.answer}
          expr={linked.expr}
          global={linked.global === 'true'}
          onShorten={(length) => run(linked, { ...range, range: length })}
        />
      ) : (
        <Waiting {...running} />
      )}
    </>
  )
}

/** Waiting stands in for a result. */
function Waiting({ progress, error, cancelled, cancel }: Running & { cancel(): void }) {
  if (error) return <Failure error={error} />
  return (
    <Card>
      {progress ? (
        <div class="backtest-progress">
          <b role="status">Evaluating…</b>
          <Meter label="Progress" share={progress.done / progress.total} tone="info" />
          <span class="dim">
            {progress.total ? `${progress.done.toLocaleString('en')} of ${progress.total.toLocaleString('en')} evaluations` : 'Starting'}
          </span>
          <button type="button" onClick={cancel}>
            Cancel
          </button>
        </div>
      ) : cancelled ? (
        <EmptyState icon="history" title="The backtest was cancelled.">
          A shorter time range or a longer interval makes it faster.
        </EmptyState>
      ) : (
        <EmptyState icon="history" title="Backtest an alert on past data">
          Enter an expression such as <a href={hrefTo('backtest', { expr: 'up == 0', for: '5m' })}>up == 0</a>, or choose Backtest next to
          one of your <a href={hrefTo('rules')}>rules</a>. Nothing is stored, and nobody is notified.
        </EmptyState>
      )}
    </Card>
  )
}
