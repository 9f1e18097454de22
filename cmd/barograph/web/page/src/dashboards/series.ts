// The fields that are drawn over time, and their values on the steps of a panel.
import { stepsOf } from '../chart/lines'
import { type Cell, type Field, type Frame, type Styled, timeOf } from './frames'
import { at, number } from './json'
import { maxSeries, type Plan, type Steps } from './queries'

/** Series is a field with the times of its values. */
export interface Series extends Styled {
  frame: Frame<Styled>
  times: number[]
}

/** seriesOf returns the fields that can be drawn over time. */
export function seriesOf(frames: Frame<Styled>[], types: Field['type'][] = ['number']): Series[] {
  return frames.flatMap((frame) => {
    const times = timeOf(frame)?.values.map(Number)
    return times ? frame.fields.filter((f) => types.includes(f.type)).map((f) => ({ ...f, frame, times })) : []
  })
}

export const isHiddenFrom = ({ config }: Styled, place: 'viz' | 'legend'): boolean => at(config, `custom.hideFrom.${place}`) === true

/** visible leaves out the series that overrides hide, unless they hide all, and those beyond the limit. */
export function visible(series: Series[]): Series[] {
  const shown = series.filter((s) => !isHiddenFrom(s, 'viz'))
  return (shown.length ? shown : series).slice(0, maxSeries)
}

/** charted returns the series of a graph: the visible ones, and those that are only in its legend. */
export function charted(series: Series[]): Series[] {
  const drawn = new Set(visible(series))
  return series.filter((s) => drawn.has(s) || !isHiddenFrom(s, 'legend')).slice(0, maxSeries)
}

/** onSteps returns a value for each step. One that lies between two steps goes to the nearer. */
export function onSteps({ times, values }: Series, { start, end, step }: Steps): Cell[] {
  const cells: Cell[] = stepsOf(start, end, step).map(() => null)
  for (const [row, time] of times.entries()) {
    const i = Math.round((time - start) / step)
    if (i >= 0 && i < cells.length) cells[i] = values[row] ?? cells[i] ?? null
  }
  return cells
}

/** stepsFor returns the steps of the query that a series comes from. Without one, it returns the longest. */
export const stepsFor = (series: Series, plan: Plan): Steps =>
  plan.queries.find((q) => q.target.refId === series.refId) ?? plan.queries.toSorted((a, b) => b.step - a.step)[0] ?? plan

/** spanOf returns the longest time between two values that is no gap. */
export function spanOf(series: Series, plan: Plan): number {
  const asked = at(series.config, 'custom.spanNulls')
  return asked === true ? Infinity : Math.max(number(asked) ?? 0, stepsFor(series, plan).step)
}
