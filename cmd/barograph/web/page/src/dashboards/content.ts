// Prepares the frames of a panel for drawing: transformations first, then overrides.
import { style } from './fields'
import { type Frame, type Styled, timeOf } from './frames'
import { inOption, type Scope } from './interpolate'
import { join, merge } from './joins'
import { mapTexts, number, object, objects } from './json'
import { graphNotes } from './lines'
import { isOverTime, type Panel } from './model'
import { maxSeries } from './queries'
import { chosenFields, mostRows } from './reduced'
import { seriesOf } from './series'
import { transform } from './transformations'

export interface Drawable {
  /** There are none if the panel has nothing to show. */
  frames: Frame<Styled>[]
  /** What cannot be shown of this data. */
  warnings: string[]
}

const isSeries = (frame: Frame) => frame.fields.some((f) => f.labels)

/** combined puts the results of a table without transformations into one frame. Grafana would show one at a time. */
function combined(frames: Frame[], panel: Panel): Frame[] {
  const tables = frames.filter((frame) => !isSeries(frame))
  // Unless a query asks for a table, its time and its metric name would only repeat themselves.
  const plain = (frame: Frame) => panel.targets.some((t) => t.refId === frame.refId && t.format !== 'table')
  const repeats = (f: Frame['fields'][number]) => f.type === 'time' || (f.id === '__name__' && new Set(f.values).size === 1)
  const trimmed = tables.map((frame) => (plain(frame) ? { ...frame, fields: frame.fields.filter((f) => !repeats(f)) } : frame))
  // The names of metrics would keep the rows of different queries apart.
  const unnamed = (frame: Frame) => ({ ...frame, fields: frame.fields.filter((f) => f.id !== '__name__' || !repeats(f)) })
  return [...merge(tables.length > 1 ? trimmed.map(unnamed) : trimmed), ...join(frames.filter(isSeries))]
}

/** contentOf throws if a transformation fails. */
export function contentOf(results: Frame[], panel: Panel, scope: Scope): Drawable {
  const steps = objects(mapTexts(panel.transformations, (s) => inOption(s, scope)))
  const warnings: string[] = []
  const refIds = panel.targets.map((t) => t.refId)
  const shaped = steps.length || panel.type !== 'table' ? transform(results, steps, warnings, refIds) : combined(results, panel)
  const all = shaped.filter((frame) => frame.fields[0]?.values.length)
  const frames = style(all.slice(0, maxSeries), panel, scope)
  if (all.length > maxSeries) warnings.push(`Only the first ${maxSeries} series are shown.`)
  if (!frames.length || panel.type === 'table') return { frames, warnings }

  const overTime = isOverTime(panel.type)
  const series = overTime ? seriesOf(frames, panel.type === 'state-timeline' ? ['number', 'string'] : ['number']) : []
  const chosen = overTime ? [] : chosenFields(frames, panel, scope)
  const count = series.length + chosen.length
  if (!count)
    return { frames: [], warnings: [overTime && !frames.some(timeOf) ? 'The data has no time field.' : 'The data has no field to show.'] }
  const { values: everyRow, limit } = object(panel.options.reduceOptions)
  const rows = chosen.reduce((sum, { field }) => sum + field.values.length, 0)
  if (everyRow && Math.min(rows, number(limit) ?? rows) > mostRows(panel))
    warnings.push(`Only the first ${mostRows(panel)} values are shown.`)
  else if (count > maxSeries) warnings.push(`Only the first ${maxSeries} series are shown.`)
  if (overTime && frames.some((frame) => new Set(timeOf(frame)?.values).size < (timeOf(frame)?.values.length ?? 0)))
    warnings.push('A field has several values for the same time, and only the last is drawn.')
  return { frames, warnings: [...warnings, ...(panel.type === 'timeseries' ? graphNotes(series) : [])] }
}
