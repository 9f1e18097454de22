// The values of stats, gauges and pie charts: one for each field, or one for each row.
import { unitOf } from '../chart/calculations'
import { display, mapped, type Scale, type Shown, scalesOf } from './display'
import { type Spot, withData } from './fields'
import { type Cell, type Frame, reduce, rowsOf, type Styled } from './frames'
import { inRegex, inText, type Scope } from './interpolate'
import { matches, number, object, text, texts } from './json'
import type { Panel } from './model'
import { maxSeries } from './queries'

export interface Reduced extends Spot, Shown {
  field: Styled
  value: Cell
  text: string
  name: string
  scale: Scale
}

/** mostRows limits a panel that shows every row. Grafana's default is 25, but the shares of a pie chart need all rows. */
export const mostRows = (panel: Panel): number =>
  Math.min(number(object(panel.options.reduceOptions).limit) ?? (panel.type === 'piechart' ? maxSeries : 25), maxSeries)

/** chosenFields returns the fields that a panel shows: the numbers, or those that it names. */
export function chosenFields(frames: Frame<Styled>[], panel: Panel, scope: Scope): { frame: Frame<Styled>; field: Styled }[] {
  const wanted = inRegex(text(object(panel.options.reduceOptions).fields), scope)
  const chosen = (f: Styled) => (wanted ? f.name === wanted || matches(wanted, f.name) || matches(wanted, f.id) : f.type === 'number')
  return frames.flatMap((frame) => frame.fields.filter(chosen).map((field) => ({ frame, field })))
}

/** rowName names a value after the text in its row, and after its field if that is needed to tell it apart. */
function rowName(spot: { frame: Frame<Styled>; field: Styled; row: number }, scope: Scope): string {
  const { frame, field, row } = spot
  const template = text(field.config.displayName)
  if (template) return inText(template, withData(scope, spot))
  const word = ({ values, config }: Styled) => values[row] && (text(mapped(values[row], config)?.text) || values[row])
  const words = frame.fields.flatMap((f) => (f.type === 'string' && f !== field && word(f)) || [])
  const others = frame.fields.some((f) => f.type === 'number' && f !== field && f.id !== 'le')
  return [...words, ...(others || !words.length ? [field.name] : [])].join(' ')
}

export function reducedOf(frames: Frame<Styled>[], panel: Panel, scope: Scope): Reduced[] {
  const { calcs, values: everyRow } = object(panel.options.reduceOptions)
  const ids = texts(calcs).length ? texts(calcs).slice(0, 10) : ['lastNotNull']
  const most = everyRow ? mostRows(panel) : maxSeries
  const spots = chosenFields(frames, panel, scope).flatMap(({ frame, field }) => {
    const inRow = (row: number) => ({ frame, field, row, value: field.values[row] ?? null, name: rowName({ frame, field, row }, scope) })
    if (everyRow) return rowsOf(frame).slice(0, most).map(inRow)
    return ids.map((id): Omit<Reduced, keyof Shown | 'scale'> => {
      const config = { ...field.config, unit: unitOf(id, text(field.config.unit)) }
      return {
        frame,
        field: { ...field, config },
        value: reduce(field.values, id),
        name: ids.length > 1 ? `${field.name} (${id})` : field.name,
      }
    })
  })
  const shown = spots.slice(0, most)
  const scales = scalesOf(shown.map(({ field, value }) => ({ ...field, values: [value] })))
  return shown.map((spot, i) => {
    const scale = scales[i] ?? { min: 0, max: 1 }
    return { ...spot, scale, ...display(spot.value, spot.field.config, scale, spot.field.type) }
  })
}
