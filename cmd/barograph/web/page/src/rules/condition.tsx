import { useEffect, useMemo, useRef, useState } from 'preact/hooks'
import { ask } from '../app/api'
import { Failure, Remarks } from '../app/parts'
import { showSpan } from '../app/time'
import { may } from '../app/user'
import { Chart, type ChartLine } from '../chart/chart'
import { nameOf, type Series, split } from '../query/answer'
import { compared } from '../query/expression'
import { inferUnit } from '../query/unit'
import { Card, Certainty, EmptyState, Loading } from '../ui/card'
import { firingSpans, type Report } from './history'

const path = 'api/v1/query_range'
const maxPoints = 400
// The number of series that are requested for each expression, and the number that are drawn.
const [maxSeries, maxLines] = [200, 20]

interface Props {
  report: Report
  expr: string
  global: boolean
  /** Receives the margins of the plot whenever they change. It must be the same function on every render. */
  onMargins(margins: Margins): void
  /** Runs the backtest again for the last so many milliseconds of its range. */
  onShorten(range: number): void
}

/** Margins are the distances from the sides of a graph to its plot area, in pixels. */
export interface Margins {
  left: number
  right: number
}

/** watchMargins reports the margins of the graph in host, which depend on its value labels. It returns a function that stops it. */
function watchMargins(host: HTMLElement, report: (margins: Margins) => void): () => void {
  let area: Element | null = null
  const resized = new ResizeObserver(() => {
    const [outer, inner] = [host.getBoundingClientRect(), area?.getBoundingClientRect()]
    if (inner?.width) report({ left: inner.left - outer.left, right: outer.right - inner.right })
  })
  // The plot is replaced whenever its lines change.
  const replaced = new MutationObserver(() => {
    const current = host.querySelector('.u-over')
    if (current === area) return
    area = current
    resized.disconnect()
    if (area) resized.observe(area)
  })
  replaced.observe(host, { childList: true, subtree: true })
  return () => {
    replaced.disconnect()
    resized.disconnect()
  }
}

/** Condition graphs what a backtested expression compares, with its threshold and the times at which it fired. */
export function Condition({ report, expr, global, onMargins, onShorten }: Props) {
  const host = useRef<HTMLDivElement>(null)
  useEffect(() => (host.current ? watchMargins(host.current, onMargins) : undefined), [onMargins])
  const { shown, limits } = useMemo(() => compared(expr) ?? { shown: [expr], limits: [] }, [expr])
  const step = report.interval * Math.max(1, Math.ceil((report.end - report.start) / report.interval / maxPoints))
  // The last step is the end of the range, so that the samples of a new node do not fall between two steps.
  const end = report.end - report.queryOffset
  const start = end - Math.floor((report.end - report.start) / step) * step
  const [{ lines, first = Infinity, cut, warnings, error }, set] = useState<{
    lines?: ChartLine[]
    first?: number
    cut?: boolean
    warnings?: string[]
    error?: Error
  }>({})
  useEffect(() => {
    if (!may(path)) return
    const control = new AbortController()
    const params = { start, end, step, limit: maxSeries, region: global ? 'all' : undefined }
    const missing = new Set<string>()
    const load = async (queries: string[]) => {
      const answers = await Promise.all(queries.map((query) => ask<{ result: Series[] }>(path, { ...params, query }, control)))
      for (const w of answers.flatMap((a) => a.warnings)) if (!w.includes('truncated due to limit')) missing.add(w)
      return answers.flatMap((a) => a.data.result).filter((s) => s.values)
    }
    set({})
    Promise.all([load(shown), load(limits.flatMap((l) => l.expr ?? []))]).then(
      ([series, bounds]) => {
        if (control.signal.aborted) return
        const dashed = linesOf(bounds, report).map((l) => ({ ...l, name: `Threshold ${l.name}`, dash: [6, 4], fill: 0 }))
        const first = Math.min(...series.map((s) => s.values?.[0]?.[0] ?? Infinity))
        set({ lines: [...linesOf(series, report), ...dashed], first, cut: series.length > maxLines, warnings: [...missing] })
      },
      (error: Error) => control.signal.aborted || set({ error }),
    )
    return () => control.abort()
  }, [report, shown, global])
  const shades = useMemo(
    () =>
      firingSpans(report, step).map((s) => ({
        start: (s.start - report.queryOffset) * 1000,
        end: (s.end - report.queryOffset) * 1000,
        colour: 'color-mix(in srgb, var(--bad-fill) 50%, transparent)',
      })),
    [report, step],
  )
  if (!may(path)) return null
  const notes = [
    limits.length > 0 && `Threshold: ${limits.map((l) => `${l.op} ${l.value ?? 'dashed line'}`).join(', ')}`,
    shades.length > 0 && 'Shaded while firing',
    step > report.interval && `One point every ${showSpan(step * 1000)}`,
    cut && `Only ${maxLines} series are drawn`,
  ]
  // The samples of a new node would be a speck in the usual range.
  const recent = (end - first + step) * 1000
  const actions = (
    <>
      <span class="dim timeline-legend">{notes.filter(Boolean).join(' · ')}</span>
      {first <= end && end - first < (end - start) / 10 && (
        <button type="button" class="small" onClick={() => onShorten(Math.ceil(recent / 60e3) * 60e3)}>
          Zoom to the data
        </button>
      )}
    </>
  )
  return (
    <Card title="Expression" actions={actions}>
      <Failure error={error} />
      <Remarks warnings={warnings} />
      <div class="backtest-graph" ref={host}>
        {!lines ? (
          !error && <Loading />
        ) : lines.length === 0 ? (
          <Certainty value={warnings?.length ? 'incomplete' : 'certain'}>
            <EmptyState icon="graph" title="There is no data to draw in this range." />
          </Certainty>
        ) : (
          <Chart
            label="Expression"
            start={start * 1000}
            end={end * 1000}
            step={step * 1000}
            lines={lines}
            unit={inferUnit(shown[0] ?? expr)}
            thresholds={limits.flatMap(({ value }) => (value === undefined ? [] : { value }))}
            shades={shades}
          />
        )}
      </div>
    </Card>
  )
}

/** linesOf returns as many lines as can be told apart, beginning with the series that raised an alert. */
function linesOf(all: Series[], { alerts }: Report): ChartLine[] {
  const names = all.length > 1 ? split(all.map((s) => s.metric)).differ : undefined
  const labels = (names ?? []).filter((name) => name !== '__name__')
  const key = (of: Record<string, string>) => JSON.stringify(labels.map((name) => of[name]))
  const raised = new Set(alerts.map((a) => key(a.labels)))
  return all
    .toSorted((a, b) => Number(raised.has(key(b.metric))) - Number(raised.has(key(a.metric))))
    .slice(0, maxLines)
    .map((s) => ({ name: nameOf(s.metric, names), values: s.values ?? [] }))
}
