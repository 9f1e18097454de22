import { useCallback, useEffect, useMemo, useState } from 'preact/hooks'
import { Refusal } from '../app/api'
import { type Asked, useAsk } from '../app/asked'
import { escape as escapeText } from '../app/escape'
import { Failure, Remarks } from '../app/parts'
import { go, hrefTo } from '../app/place'
import { TimePicker } from '../time/picker'
import type { Range } from '../time/times'
import { Card, EmptyState, Loading } from '../ui/card'
import { Icon } from '../ui/icon'
import { Badge } from '../ui/marks'
import { Blank, useBlank } from './blank'
import { Links, Refresh, summaryOf, VariablePicker } from './controls'
import { inText } from './interpolate'
import { layOut, maxPanels, type Placed, type PlacedRow } from './layout'
import { type Listing, Unreadable } from './list'
import { columns, type Dashboard } from './model'
import { PanelCard } from './panel'
import { defaultStep } from './queries'
import { readDashboard } from './read'
import { type Changes, changed, type Progress, type Resolved, useDashboard } from './state'
import { writeRange } from './times'

/** View loads a dashboard and shows it. */
export function View({ uid, params, listing }: { uid: string; params: URLSearchParams; listing: Asked<Listing> }) {
  const file = useAsk<unknown>(`api/v1/dashboards/${encodeURIComponent(uid)}`)
  const dashboard = useMemo(() => readDashboard(file.data), [file.data])
  if (file.error instanceof Refusal && file.error.status === 404) {
    return (
      <div class="stack">
        <Card>
          <EmptyState icon="alert" title={`There is no dashboard with the UID “${uid}”.`}>
            <a href="dashboards">Show all dashboards</a>
          </EmptyState>
        </Card>
        <Unreadable errors={listing.data?.errors ?? []} />
      </div>
    )
  }
  if (file.error) return <Failure error={file.error} />
  if (file.data === undefined || (!listing.data && !listing.error)) return <Loading />
  return (
    <>
      {listing.error && (
        <p role="alert" class="notice warn">
          The scrape interval could not be loaded, so rates may be empty. {listing.error.message}
        </p>
      )}
      <Board uid={uid} params={params} dashboard={dashboard} listing={listing.data} />
    </>
  )
}

const change = (changes: Changes) => go('dashboards', changed(new URLSearchParams(location.search), changes))

function Board({ uid, params, dashboard, listing }: { uid: string; params: URLSearchParams; dashboard: Dashboard; listing?: Listing }) {
  const scrapeInterval = Math.max(defaultStep, (listing?.scrapeIntervalSeconds ?? 0) * 1000)
  const { from, to, context, validRange, resolved, progress, every, refresh, choose } = useDashboard(dashboard, uid, params, scrapeInterval)
  const title = listing?.dashboards.find((d) => d.uid === uid)?.title ?? (dashboard.title || uid)
  useEffect(() => {
    const before = document.title
    const own = `${escapeText(title)} · ${before}`
    document.title = own
    return () => {
      if (document.title === own) document.title = before
    }
  }, [title])
  const setRange = useCallback((range: Range) => change(writeRange(range)), [])
  // On a phone, the variables fold into one line.
  const [unfolded, unfold] = useState(false)
  const shown = dashboard.variables.filter((v) => !v.hidden)
  const { period, now } = context
  const current = progress.subject ? resolved : undefined
  const single = params.get('viewPanel')?.replace(/^panel-/, '')
  return (
    <div class="dash">
      <div class="dash-bar">
        <div class="dash-name">
          <a href="dashboards">Dashboards</a>
          <Icon name="right" />
          <h2 title={dashboard.description}>{title}</h2>
          {context.region && <Badge tone="info">Region: {context.region}</Badge>}
          {resolved && (
            <Links
              links={dashboard.links}
              resolved={resolved}
              time={{ from, to }}
              others={listing?.dashboards.filter((d) => d.uid !== uid)}
            />
          )}
        </div>
        <TimePicker range={{ range: period.to - period.from, end: period.to === now ? undefined : period.to }} onChange={setRange} />
        <Refresh every={every} onRefresh={refresh} onChange={(refresh) => change({ refresh })} />
      </div>
      <div class={`dash-bar dash-variables ${unfolded ? '' : 'is-folded'}`} hidden={!shown.length} aria-busy={!progress.subject}>
        {shown.length > 1 && (
          <button type="button" class="dash-unfold" aria-expanded={unfolded} onClick={() => unfold(!unfolded)}>
            <Icon name={unfolded ? 'down' : 'right'} />
            <span>{resolved?.choices.flatMap((c) => (c.variable.hidden ? [] : `${c.variable.label}: ${summaryOf(c)}`)).join(' · ')}</span>
          </button>
        )}
        {resolved?.choices
          .filter((c) => !c.variable.hidden)
          .map((c) => (
            <VariablePicker key={c.variable.name} choice={c} onChange={(values) => choose(c.variable.name, values)} />
          ))}
      </div>
      {!validRange && (
        <p role="alert" class="notice warn">
          The time range from “{from}” to “{to}” is not valid. The last hour is shown instead.
        </p>
      )}
      {current?.choices.map(
        ({ variable, error }) =>
          error && (
            <p key={variable.name} role="alert" class="notice warn">
              Variable {variable.label}: {error}
            </p>
          ),
      )}
      <Remarks warnings={current?.warnings.map((w) => `The values of the variables may be incomplete: ${w}`)} />
      {resolved ? <Rows dashboard={dashboard} resolved={resolved} progress={progress} single={single} onZoom={setRange} /> : <Loading />}
      {dashboard.ignored.length > 0 && <p class="dash-ignored dim">{dashboard.ignored.join(' ')}</p>}
    </div>
  )
}

interface RowsProps {
  dashboard: Dashboard
  resolved: Resolved
  progress: Progress
  /** The ID of the only panel to show. */
  single?: string
  onZoom(range: Range): void
}

// The height of a panel that is shown by itself, in rows of the grid.
const singleHeight = 18

// While the panels of an empty dashboard are hidden, this many of them are still queried, so that they return when there is data.
const maxProbes = 30

function Rows({ dashboard, resolved, progress, single, onZoom }: RowsProps) {
  const { rows, truncated } = useMemo(() => layOut(dashboard.rows, resolved.scope), [dashboard, resolved])
  const [opened, setOpened] = useState<ReadonlyMap<string, boolean>>(new Map())
  const [colours] = useState(() => new Map<string, number>())
  const [blank, report] = useBlank(progress.subject)
  const [shown, setShown] = useState(false)
  const hidden = blank && !shown
  const isOpen = ({ key, row }: PlacedRow) => opened.get(key) ?? !row.collapsed
  const probes = new Set(
    hidden
      ? rows
          .filter(isOpen)
          .flatMap((r) => r.panels)
          .slice(0, maxProbes)
      : [],
  )
  const toggle = (key: string, open: boolean) => {
    setOpened((before) => new Map(before).set(key, open))
    setShown(true) // A row must not vanish when it is opened and turns out to be empty.
  }
  const grid = (panels: Placed[]) => (
    <div class="dash-grid">
      {panels.map((p) => (
        <PanelCard
          key={p.key}
          placed={p}
          eager={probes.has(p)}
          resolved={resolved}
          progress={progress}
          colours={colours}
          onContent={report}
          onZoom={onZoom}
          onView={(viewPanel) => change({ viewPanel })}
        />
      ))}
    </div>
  )
  const alone = single ? rows.flatMap((r) => r.panels.filter((p) => p.panel.id === single).map((p) => ({ ...p, key: r.key + p.key }))) : []
  if (alone.length) {
    return (
      <>
        <div>
          <a href={hrefTo('dashboards', changed(new URLSearchParams(location.search), { viewPanel: undefined }))}>Show all panels</a>
        </div>
        {grid(alone.map((p, i) => ({ ...p, box: { x: 0, y: i * singleHeight, w: columns, h: singleHeight } })))}
      </>
    )
  }
  return (
    <>
      {blank && <Blank shown={shown} onToggle={() => setShown(!shown)} />}
      {rows.map((placed) => {
        const { key, row, scope, panels } = placed
        const open = isOpen(placed)
        return (
          <div key={key} hidden={hidden}>
            {row.title !== undefined && (
              <h3 class="dash-row">
                <button type="button" aria-expanded={open} onClick={() => toggle(key, !open)}>
                  <Icon name={open ? 'down' : 'right'} />
                  {inText(row.title, scope) || 'Untitled row'}
                  {!open && <span class="dim">{panels.length === 1 ? '1 panel' : `${panels.length} panels`}</span>}
                </button>
              </h3>
            )}
            {open && grid(panels)}
          </div>
        )
      })}
      {truncated && <p class="notice warn">Only the first {maxPanels} panels and rows are shown. Select fewer values to see the others.</p>}
      {rows.length === 0 && (
        <Card>
          <EmptyState icon="grid" title="This dashboard has no panels." />
        </Card>
      )}
    </>
  )
}
