// Turns a panel's targets into requests.
import type { Params } from '../app/api'
import { constant, inQuery, inText, type Scope } from './interpolate'
import { isOverTime, type Panel, type Target } from './model'
import { type Period, readInterval, readMoment, readPeriod, roundInterval, writeInterval } from './times'

/** Context is what all panels of a dashboard are queried with. Every refresh makes a new one. */
export interface Context {
  period: Period
  now: number
  utc: boolean
  scrapeInterval: number
  /** The API's parameter of that name. */
  region?: string
}

/** Steps are the times of a range query, from the first to the last. */
export interface Steps {
  start: number
  end: number
  step: number
}

export interface Query extends Steps {
  target: Target
  expr: string
  legend: string
  format: string
  /** The heading of its values in a table. */
  valueName: string
  path: string
  params: Params
}

/** Plan has the queries of a panel, and the shortest of their steps. */
export interface Plan extends Steps {
  period: Period
  queries: Query[]
}

/** The limit on the series of a panel, and of each query. */
export const maxSeries = 200
/** The limit on the series of an instant query that is read as a table. */
const maxTableSeries = 5000
/** The minimum step unless a panel sets one. It is also the shortest scrape interval that is assumed. */
export const defaultStep = 15_000

// The width of a downsampled window, and the age up to which data is never downsampled.
const windowWidth = 300e3
const recent = 86400e3

/** builtIns returns $__interval and the other variables that depend on time. */
export function builtIns({ from, to }: Period, step: number, scrapeInterval: number): Scope {
  const seconds = Math.max(1, Math.round((to - from) / 1000))
  const rate = Math.max(step + scrapeInterval, 4 * scrapeInterval)
  const values = {
    __interval: writeInterval(step),
    __interval_ms: step,
    __rate_interval: writeInterval(rate),
    __rate_interval_ms: rate,
    __range: `${seconds}s`,
    __range_s: seconds,
    __range_ms: seconds * 1000,
    __from: from,
    __to: to,
  }
  return new Map(Object.entries(values).map(([name, value]) => [name, constant(value)]))
}

/** periodOf applies a panel's own relative time and time shift. */
function periodOf(panel: Panel, scope: Scope, { period, now, utc }: Context): Period {
  const [last, shift] = [inText(panel.timeFrom, scope), inText(panel.timeShift, scope)]
  const own = (last && period.to >= now && readPeriod(last.startsWith('now') ? last : `now-${last}`, 'now', now, utc)) || period
  const shifted = (ms: number, end: boolean) => (shift ? readMoment(`now-${shift}`, ms, { utc, end }) : undefined) ?? ms
  return { from: shifted(own.from, false), to: shifted(own.to, true) }
}

/** formatOf departs from the file only where Grafana would show a graph that zigzags, or a separate table for each number. */
function formatOf({ format, instant, legend }: Target, panel: Panel): string {
  if (panel.transformations.length) return format
  if (panel.type === 'table') return instant && format !== 'heatmap' && (!legend || legend === '__auto') ? 'table' : format
  return format === 'table' && isOverTime(panel.type) ? '' : format
}

export function planOf(panel: Panel, scope: Scope, context: Context): Plan {
  const period = periodOf(panel, scope, context)
  const latest = Math.min(period.to, Math.max(context.now, period.from))
  const interval = (template: string) => readInterval(inQuery(template, scope))
  const stepsFor = (least: string, factor: number): Steps => {
    // Grafana divides the width in pixels by the factor. Without one, we use fewer points than that.
    const usual = Math.min(Math.max(240, panel.box.w * 30), Math.max(240, panel.box.w * 80) / factor)
    const points = Math.max(1, Math.min(2000, panel.maxDataPoints ? panel.maxDataPoints / factor : usual))
    const step = Math.max(roundInterval(period, points), interval(least) ?? interval(panel.interval) ?? defaultStep)
    // Downsampled data is only exact at steps that are aligned to the clock. Otherwise, the last step is the end of the range, so that
    // the latest samples are shown.
    const aligned = step % windowWidth === 0 && period.from < context.now - recent && latest - period.from >= step
    const end = aligned ? latest - (latest % step) : latest
    return { start: end - Math.floor((end - period.from) / step) * step, end, step }
  }
  const tables = panel.targets.filter((t) => formatOf(t, panel) === 'table').length
  const queries = panel.targets.map((target): Query => {
    const { start, end, step } = stepsFor(target.interval, target.intervalFactor)
    const scrapeInterval = interval(target.interval) ?? context.scrapeInterval
    const expr = inQuery(target.expr, new Map([...scope, ...builtIns(period, step, scrapeInterval)]))
    const times = target.instant ? { time: latest / 1000 } : { start: start / 1000, end: end / 1000, step: step / 1000 }
    const format = formatOf(target, panel)
    const limit = target.instant && format === 'table' ? maxTableSeries : maxSeries
    return {
      ...(target.instant ? { start: latest, end: latest, step } : { start, end, step }),
      target,
      expr,
      legend: inText(target.legend, scope),
      format,
      valueName: tables > 1 ? `Value #${target.refId}` : 'Value',
      path: target.instant ? 'api/v1/query' : 'api/v1/query_range',
      params: { query: expr, ...times, limit, region: context.region },
    }
  })
  const { start, end, step } = queries.toSorted((a, b) => a.step - b.step)[0] ?? stepsFor('', 1)
  return { period, start, end, step, queries }
}
