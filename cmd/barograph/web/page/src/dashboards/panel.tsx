import type { ComponentType } from 'preact'
import { useErrorBoundary, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'
import { ask } from '../app/api'
import { hrefTo } from '../app/place'
import type { Instant } from '../query/answer'
import { first, writePanels } from '../query/panels'
import type { Range } from '../time/times'
import { Popover } from '../ui/controls'
import { Icon } from '../ui/icon'
import type { Content, Report } from './blank'
import type { BodyProps } from './body'
import { contentOf, type Drawable } from './content'
import { display } from './display'
import { BarGauges, Gauges, Stats } from './figures'
import { Heatmap, Timeline } from './heatmap'
import { inOption, inText, references } from './interpolate'
import { mapTexts, text } from './json'
import type { Placed } from './layout'
import { FileLink } from './links'
import { Markdown } from './markdown'
import type { Panel } from './model'
import { Pie } from './pie'
import { type Context, type Plan, planOf } from './queries'
import { framesOf } from './results'
import { type Progress, type Resolved, requests } from './state'
import { Table } from './table'
import { TimeSeries } from './timeseries'
import { isUnknown } from './variables'

const bodies = new Map<string, ComponentType<BodyProps>>(
  Object.entries({
    timeseries: TimeSeries,
    stat: Stats,
    gauge: Gauges,
    bargauge: BarGauges,
    table: Table,
    piechart: Pie,
    heatmap: Heatmap,
    'state-timeline': Timeline,
  }),
)

/** Result is the outcome of a plan. A query that fails does not affect the others. */
interface Result extends Drawable {
  key: string
  plan: Plan
  errors: string[]
  infos: string[]
  /** Set if the node has warned that a response may lack something. */
  incomplete: boolean
}

async function load(plan: Plan, { panel, scope }: Placed, signal: AbortSignal): Promise<Omit<Result, 'key'>> {
  const errors: string[] = []
  const fail = (e: Error) => {
    errors.push(e.message)
    return { frames: [], warnings: [], infos: [] }
  }
  const answers = await Promise.all(
    plan.queries.map((q) =>
      requests
        .run(signal, () => ask<Instant>(q.path, q.params, { signal }))
        .then((answer) => ({ ...answer, frames: framesOf(q, answer.data, panel.type === 'heatmap') }))
        .catch(fail),
    ),
  )
  const { frames, warnings } = await Promise.resolve(answers.flatMap((a) => a.frames))
    .then((all) => contentOf(all, panel, scope))
    .catch(fail)
  return {
    plan,
    frames,
    errors: [...new Set(errors)],
    warnings: [...new Set([...answers.flatMap((a) => a.warnings), ...warnings])],
    infos: [...new Set(answers.flatMap((a) => a.infos))],
    incomplete: answers.some((a) => a.warnings.length > 0),
  }
}

/** unknownVariables returns an error for each variable in a panel's queries whose value could not be loaded. */
function unknownVariables(panel: Panel, { choices }: Resolved): string[] {
  const used = panel.targets.flatMap((t) => references(t.expr))
  return choices
    .filter((c) => isUnknown(c) && used.includes(c.variable.name))
    .map((c) => `Not loaded, because the values of ${c.variable.label} are missing.`)
}

/**
 * useResult queries a panel while it is wanted. result stays during a refresh, but not when the time range, the region or one of the
 * panel's variables changes. last stays even then.
 */
function useResult(placed: Placed, resolved: Resolved, { subject, refreshing }: Progress, wanted: boolean) {
  const { panel, scope } = placed
  const { context } = resolved
  const plan = useMemo(() => planOf(panel, scope, context), [panel, scope, context])
  const errors = unknownVariables(panel, resolved)
  const key = useMemo(
    () => JSON.stringify([context.now, plan.queries, errors, mapTexts(panel.transformations, (s) => inOption(s, scope))]),
    [plan],
  )
  const [last, setLast] = useState<Result>()
  const stale = last?.key !== key
  useLayoutEffect(() => {
    if (!wanted || !stale) return
    if (errors.length) return setLast({ key, plan, frames: [], errors, warnings: [], infos: [], incomplete: false })
    const control = new AbortController()
    void load(plan, placed, control.signal).then((loaded) => control.signal.aborted || setLast({ ...loaded, key }))
    return () => control.abort()
  }, [wanted, key, stale])

  // A result also answers another subject if that has the same queries.
  const answered = useRef<string | undefined>(undefined)
  if (!stale) answered.current = resolved.subject
  const result = subject !== undefined && answered.current === subject ? last : undefined
  return { plan, result, last, busy: wanted && (stale || refreshing || !result) }
}

// A panel is queried when it is this close to the window, in pixels.
const margin = 100

function useNearWindow() {
  const ref = useRef<HTMLDivElement>(null)
  const [near, setNear] = useState(false)
  useLayoutEffect(() => {
    const observer = new IntersectionObserver((all) => setNear(!!all.at(-1)?.isIntersecting), { rootMargin: `${margin}px` })
    if (ref.current) observer.observe(ref.current)
    return () => observer.disconnect()
  }, [])
  return [ref, near] as const
}

function queryLink({ period, queries }: Plan, { now, region }: Context): string {
  const end = period.to >= now ? undefined : period.to
  const range = Math.max(1000, (end ?? now) - period.from)
  return hrefTo('query', writePanels(queries.map(({ expr }) => ({ ...first, expr, range, end, region }))))
}

function stateOf(result: Result | undefined, errors: string[]): Content {
  if (!result) return 'waiting'
  if (errors.length) return 'failed'
  if (result.frames.length) return 'drawn'
  return result.incomplete ? 'incomplete' : 'empty'
}

interface PanelProps {
  placed: Placed
  /** Queries the panel even if it is not near the window. */
  eager: boolean
  resolved: Resolved
  progress: Progress
  colours: BodyProps['colours']
  onContent: Report
  onZoom(range: Range): void
  onView(id: string): void
}

export function PanelCard({ placed, eager, resolved, progress, colours, onContent, onZoom, onView }: PanelProps) {
  const { panel, box, scope } = placed
  const Body = bodies.get(panel.type)
  const [ref, nearWindow] = useNearWindow()
  const near = eager || nearWindow
  const { plan, result, last, busy } = useResult(placed, resolved, progress, near && !!Body)
  const [crash, recover] = useErrorBoundary()
  useLayoutEffect(() => {
    if (crash) recover()
  }, [last])

  const title = inText(panel.title, scope)
  const link = plan.queries.length > 0 ? queryLink(plan, resolved.context) : undefined
  const errors = crash && result ? [`This panel cannot be drawn: ${(crash as Error).message}`] : (result?.errors ?? [])
  // The same element is not rendered again, so a chart is only redrawn for new data. While the panel waits, the style sheet hides the
  // last one, which keeps the selection in its legend.
  const body = useMemo(
    () =>
      Body &&
      last?.frames[0] && (
        <Body panel={panel} title={title} frames={last.frames} plan={last.plan} scope={scope} colours={colours} onZoom={onZoom} />
      ),
    // Links may use variables that the queries do not.
    [last, title, scope.get('__all_variables')?.all],
  )
  // A table may have more rows than fit, and not every browser shows a scroll bar.
  const rows = (result?.frames.length === 1 && result.frames[0]?.fields[0]?.values.length) || 0
  const small = (Body === Stats || Body === Gauges) && box.w <= 6 && box.h <= 5
  const state = Body ? stateOf(result, errors) : panel.type === 'text' ? 'text' : 'other'
  const content = state === 'other' || state === 'text' || (state === 'waiting' && !near) ? undefined : state
  useLayoutEffect(() => onContent(ref, content), [content])
  useLayoutEffect(() => () => onContent(ref, undefined), [])
  return (
    <div
      ref={ref}
      class={`card dash-panel ${small ? 'is-small' : ''} ${box.h < 4 ? 'is-low' : ''}`}
      style={{ '--x': box.x + 1, '--y': box.y + 1, '--w': box.w, '--h': box.h }}
      data-state={state}
      aria-busy={busy}
    >
      <div class="dash-head">
        <h3 title={title}>{title && link ? <a href={link}>{title}</a> : title || <span class="unseen">Untitled panel</span>}</h3>
        {Body === Table && rows > 1 && <small class="dim">{rows} rows</small>}
        {(panel.timeFrom || panel.timeShift) && (
          <small class="dim">
            {inText([panel.timeFrom, panel.timeShift && `${panel.timeShift} earlier`].filter(Boolean).join(', '), scope)}
          </small>
        )}
        <Popover label={`About ${title || 'this panel'}`} iconOnly class="plain small" button={<Icon name="info" />}>
          {(close) => (
            <div class="dash-about">
              <b>{title}</b>
              {panel.description && <Markdown source={panel.description} scope={scope} />}
              {[...errors, ...panel.ignored, ...(result?.warnings ?? []), ...(result?.infos ?? [])].map((remark) => (
                <span key={remark} class="notice">
                  {remark}
                </span>
              ))}
              {panel.links.map((l) => (
                <FileLink key={l.url} link={l} scope={scope} />
              ))}
              <div class="row">
                {link && (
                  <a class="button small" href={link}>
                    <Icon name="graph" /> Open in Query
                  </a>
                )}
                {Body && panel.id && (
                  <button
                    type="button"
                    class="small"
                    onClick={() => {
                      close()
                      onView(panel.id)
                    }}
                  >
                    Enlarge
                  </button>
                )}
              </div>
            </div>
          )}
        </Popover>
      </div>
      <div class="dash-body">
        {!Body ? (
          <Other placed={placed} link={link} />
        ) : body && !crash ? (
          body
        ) : (
          result && <Nothing panel={panel} errors={errors} incomplete={result.incomplete} />
        )}
      </div>
      <Remarks texts={body && !crash ? errors : []} tone="bad" />
      <Remarks texts={[...panel.ignored, ...(result?.warnings ?? [])]} tone="warn" />
    </div>
  )
}

function Remarks({ texts, tone }: { texts: string[]; tone: string }) {
  if (!texts.length) return null
  return (
    <div class={`dash-remark ${tone}`} title={texts.join('\n')}>
      <Icon name="alert" /> {texts.join(' ')}
    </div>
  )
}

function Nothing({ panel, errors, incomplete }: { panel: Panel; errors: string[]; incomplete: boolean }) {
  if (!errors.length && incomplete) return <div class="dash-message dim">Nothing was found, but the answer is incomplete.</div>
  if (!errors.length) return <div class="dash-message dim">{display(null, panel.defaults, { min: 0, max: 1 }).text || 'No data'}</div>
  return (
    <div class="dash-message bad" title={errors.join('\n')}>
      <span>
        <Icon name="alert" /> {errors.join(' ')}
      </span>
    </div>
  )
}

function Other({ placed: { panel, scope }, link }: { placed: Placed; link?: string }) {
  if (panel.type === 'text') {
    const content = text(panel.options.content)
    return (
      // biome-ignore lint/a11y/noNoninteractiveTabindex: it must be possible to scroll with the keyboard.
      <div class="dash-text" tabIndex={0}>
        {panel.options.mode === 'code' ? <pre>{inText(content, scope)}</pre> : <Markdown source={content} scope={scope} />}
      </div>
    )
  }
  return (
    <div class="dash-message dim">
      <span class="dash-unsupported">Panels of the type “{panel.type}” are not supported.</span>
      {link && <a href={link}>Open its queries</a>}
    </div>
  )
}
