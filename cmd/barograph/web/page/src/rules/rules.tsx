import { useMemo } from 'preact/hooks'
import { useAsk } from '../app/asked'
import { changeLink, Narrow, NoMatch, type State, sameText } from '../app/narrow'
import { Loaded } from '../app/parts'
import { hrefTo, usePlace } from '../app/place'
import { type Column, type Row, Rows } from '../app/rows'
import { ago, showSpan } from '../app/time'
import { user } from '../app/user'
import { Card, EmptyState } from '../ui/card'
import { Badge, Chips } from '../ui/marks'
import { failureOf, type Group, queryParams, type Rule, type RuleRow, ruleRows, ruleState, splitSeverity } from './groups'
import { nameWidth, ruleLinks, severityBadge, stateMark } from './marks'

const states: State[] = [
  { code: 'err', title: 'failing', tone: 'bad' },
  { code: 'unknown', title: 'not run yet', rare: true },
  { code: 'ok', title: 'healthy', tone: 'good' },
]

const columnsFor = (name: string): Column[] => [
  { title: 'State', width: '108px', kind: 'state' },
  { title: 'Rule', width: name, kind: 'name' },
  { title: 'Expression', width: 'minmax(120px, 6fr)', kind: 'text' },
  { title: 'For', width: '44px' },
  { title: 'Labels', width: 'minmax(72px, 1fr)', kind: 'text' },
  { title: 'Evaluation time', width: '96px', number: true },
  { title: 'Links', width: '128px', kind: 'actions' },
]

/** Rules lists all rules by group, failing ones first. */
export function Rules() {
  const asked = useAsk<{ groups: Group[] }>('api/v1/rules', { exclude_alerts: true, check_selectors: true }, 15e3)
  const rows = useMemo(() => ruleRows(asked.last?.groups ?? []), [asked.last])
  const width = useMemo(() => nameWidth(rows.map((r) => r.rule.name)), [rows])
  const columns = useMemo(() => columnsFor(width), [width])
  return (
    <Loaded asked={asked}>
      {() =>
        rows.length ? (
          <Narrow label="Search rules" items={rows} states={states} param="health">
            {(found) => (found.length ? <List found={found} columns={columns} /> : <NoMatch title="No rules match." param="health" />)}
          </Narrow>
        ) : (
          <Card>
            <EmptyState icon="bell" title={user.scope ? 'You have no rules of your own.' : 'There are no rules.'}>
              Load a rule file with <code>barograph rules load</code>, or list it under <code>rule_files</code>.
            </EmptyState>
          </Card>
        )
      }
    </Loaded>
  )
}

interface Shown extends RuleRow {
  /** It is the first visible rule of its group. */
  first?: boolean
  open?: boolean
}

const same = (a: Shown, b: Shown) => sameText(a, b) && a.first === b.first && a.open === b.open

// A list of at most so many rules shows their details from the start.
const few = 5

function List({ found, columns }: { found: RuleRow[]; columns: Column[] }) {
  const { params } = usePlace()
  const [opened, closed] = [params.getAll('open'), params.getAll('closed')]
  const items = useMemo(
    () =>
      found.map((r, i): Shown => {
        const first = r.group !== found[i - 1]?.group
        const open = opened.includes(r.key) || (found.length <= few && !closed.includes(r.key))
        return first || open ? { ...r, first, open } : r
      }),
    [found, JSON.stringify([opened, closed])],
  )
  return <Rows label="Rules" columns={columns} items={items} keyOf={(r) => r.key} same={same} row={ruleRow} />
}

/** setOpen records in the URL that the details of a rule are shown, or hidden. */
function setOpen(key: string, open: boolean) {
  const params = new URLSearchParams(location.search)
  const keys = (name: string, add: boolean) => [...params.getAll(name).filter((other) => other !== key), ...(add ? [key] : [])]
  changeLink({ open: keys('open', open), closed: keys('closed', !open) })
}

function ruleRow({ key, rule, group, first, open }: Shown): Row {
  const state = ruleState(rule)
  const failure = failureOf(rule)
  const note = failure || rule.warning
  const { severity, labels } = splitSeverity(rule.labels)
  const recorded = () => (state === 'failing' ? queryParams(rule.query, 0, group) : queryParams(rule.name))
  return {
    kind: open || note ? 'whole' : 'rules-line',
    above: first ? heading(group) : undefined,
    cells: [
      <>
        <button
          type="button"
          class="rules-toggle"
          aria-label={`Details of ${rule.name}`}
          aria-expanded={!!open}
          onClick={() => setOpen(key, !open)}
        />
        {stateMark(state === 'not run' ? 'unknown' : state, state)}
      </>,
      <a href={rule.type === 'alerting' ? hrefTo('alerts', { search: rule.name }) : hrefTo('query', recorded())} class="rules-name">
        {rule.name}
      </a>,
      <>
        <a
          href={hrefTo('query', { ...queryParams(rule.query, 0, group), ...(rule.type === 'alerting' && { 'g0.alert': '1' }) })}
          title={open ? 'Show the graph' : rule.query}
          class="rules-expression"
        >
          {rule.query}
        </a>
        {note && <div class={failure ? 'rules-note bad' : 'rules-note warn'}> {note}</div>}
        {open && details(rule)}
      </>,
      rule.duration ? showSpan(rule.duration * 1000) : '',
      <>
        {severityBadge(severity, state === 'firing' || state === 'pending')} <Chips labels={labels} />
      </>,
      Date.parse(rule.lastEvaluation) > 0 ? took(rule.evaluationTime) : '',
      rule.type === 'alerting' ? ruleLinks(group, rule, rule.annotations) : '',
    ],
  }
}

/** details are the settings of a rule that have no column. */
function details(rule: Rule) {
  const all = Object.entries(rule.annotations ?? {})
  if (rule.keepFiringFor) all.unshift(['keep_firing_for', showSpan(rule.keepFiringFor * 1000)])
  return all.length > 0 && <dl class="rules-details">{all.flatMap(([name, text]) => [<dt>{name}</dt>, <dd>{text.trim()}</dd>])}</dl>
}

function heading(group: Group) {
  const ran = Date.parse(group.lastEvaluation)
  const failing = group.rules.filter((r) => ruleState(r) === 'failing').length
  const warned = group.rules.filter((r) => r.warning).length
  const facts = [
    group.rules.length === 1 ? '1 rule' : `${group.rules.length} rules`,
    `every ${showSpan(group.interval * 1000)}`,
    ran > 0 && `evaluated ${ago(ran)} (${took(group.evaluationTime)})`,
    group.node && `on ${group.node}`,
  ]
  return (
    <div class="rules-group">
      <b>{group.name} </b>
      {group.file !== group.owner && <span class="dim">{group.file} </span>}
      {group.owner && <Badge>owner: {group.owner}</Badge>}
      {group.global && (
        <Badge tone="info" title="The group is evaluated over all regions.">
          {group.partialResponse ? 'global, partial response' : 'global'}
        </Badge>
      )}
      {failing > 0 && <Badge tone="bad">{failing} failing</Badge>}
      {warned > 0 && <Badge tone="warn">{warned === 1 ? '1 warning' : `${warned} warnings`}</Badge>}
      {group.evaluationTime > group.interval && <Badge tone="warn">slower than its interval</Badge>}
      <span class="dim rules-facts"> {facts.filter(Boolean).join(' · ')}</span>
    </div>
  )
}

/** took is a duration in seconds, with two digits. */
export function took(seconds: number): string {
  if (seconds >= 10) return showSpan(Math.round(seconds) * 1000, 2)
  if (seconds >= 1) return `${seconds.toPrecision(2)} s`
  const ms = seconds * 1000
  return ms < 0.1 ? '<0.1 ms' : `${ms.toFixed(ms < 10 ? 1 : 0)} ms`
}
