// Turns a value into text and a colour, by a field's unit, value mappings and thresholds.
import { extentOf } from '../chart/lines'
import { format } from '../units/units'
import { seriesColour } from './colours'
import type { Cell, Styled } from './frames'
import { at, type Json, matches, number, object, objects, own, pattern, text } from './json'

function mappingResult(mapping: Json, value: Cell): unknown {
  const options = object(mapping.options)
  const n = typeof value === 'number' ? value : number(value)
  const within = (o: Json) => n !== undefined && n >= (number(o.from) ?? -Infinity) && n <= (number(o.to) ?? Infinity)
  switch (mapping.type) {
    case 'value':
      return own(options, String(value))
    case 'range':
      return within(options) && options.result
    case 'regex': {
      if (typeof value !== 'string' || !matches(text(options.pattern), value)) return undefined
      const replacement = text(at(options, 'result.text'))
      return { ...object(options.result), text: replacement && value.replace(pattern(text(options.pattern)), replacement) }
    }
    case 'special': {
      const is = value === 1 ? 'true' : value === 0 ? 'false' : value === '' ? 'empty' : String(value).toLowerCase()
      return text(options.match).split('+').includes(is) && options.result
    }
    default: {
      // Before Grafana 8. The type 1 is a value and 2 a range; either may have the other's keys left over.
      const isRange = mapping.type !== 1 && number(mapping.from) !== undefined
      return (isRange ? within(mapping) : text(mapping.value ?? mapping.from) === String(value)) && mapping
    }
  }
}

/** mapped returns the result of the first value mapping that applies. */
export function mapped(value: Cell, config: Json): Json | undefined {
  for (const mapping of objects(config.mappings)) {
    const result = mappingResult(mapping, value)
    if (result) return object(result)
  }
  // Grafana's calculations skip NaN, so a series that has nothing else counts as null.
  return Number.isNaN(value) ? mapped(null, config) : undefined
}

/** Scale is the range of a gauge, to which thresholds in percent refer. */
export interface Scale {
  min: number
  max: number
}

/** scaleOf uses the configured ends, or else those of the unit or of the values. */
export function scaleOf(config: Json, values: Cell[]): Scale {
  const [low, high] = extentOf([values.filter((v) => typeof v === 'number')]) ?? [0, 0]
  const full = config.unit === 'percent' ? 100 : config.unit === 'percentunit' ? 1 : undefined
  const min = number(config.min) ?? Math.min(0, low)
  const max = number(config.max) ?? full ?? high
  return { min, max: max > min ? max : min + 1 }
}

/** scalesOf returns the scale of each field. Unless a field asks for its own, they cover the values of all. */
export function scalesOf(fields: Pick<Styled, 'type' | 'config' | 'values'>[]): Scale[] {
  const extents = fields.map((f) => (f.type === 'number' && extentOf([f.values.map((v) => (typeof v === 'number' ? v : null))])) || [])
  const all = extentOf(extents) ?? []
  return fields.map((f, i) => scaleOf(f.config, f.config.fieldMinMax ? (extents[i] ?? []) : all))
}

export const shareOf = (value: number, { min, max }: Scale): number => Math.max(0, Math.min(1, (value - min) / (max - min))) || 0

/** thresholdsOf returns absolute values in ascending order. The first applies from minus infinity. */
export function thresholdsOf(config: Json, { min, max }: Scale): { value: number; colour: string }[] {
  const percent = at(config, 'thresholds.mode') === 'percentage'
  return objects(at(config, 'thresholds.steps'))
    .flatMap((step, i) => {
      const value = i ? number(step.value) : -Infinity
      return value === undefined ? [] : { value: percent ? min + ((max - min) * value) / 100 : value, colour: text(step.color) }
    })
    .sort((a, b) => a.value - b.value || 0)
}

export const colourMode = (config: Json): string => text(at(config, 'color.mode'))

export const fixedColour = (config: Json): string =>
  ['fixed', 'shades'].includes(colourMode(config)) ? text(at(config, 'color.fixedColor')) : ''

const hues = new Map(Object.entries({ Gr: 'green', Yl: 'yellow', Rd: 'red', Bl: 'blue', Pu: 'purple' }))

/** inScheme returns the nearest colour of a scheme such as continuous-GrYlRd, and the exact blend. */
function inScheme(config: Json, share: number): Pick<Shown, 'colour' | 'blend'> | undefined {
  const stops = (colourMode(config).match(/[A-Z][a-z]/g) ?? []).flatMap((name) => hues.get(name) ?? [])
  if (!colourMode(config).startsWith('continuous-') || !stops.length) return undefined
  const place = share * (stops.length - 1)
  const [below = '', above = below] = stops.slice(Math.floor(place))
  const blend = `color-mix(in oklab, ${seriesColour(below)}, ${seriesColour(above)} ${Math.round((place % 1) * 100)}%)`
  return { colour: place % 1 < 0.5 ? below : above, blend }
}

/** Shown is a value as a panel shows it. */
export interface Shown {
  /** It is empty if there is neither a value nor a text for that case. */
  text: string
  /** As the file names it. */
  colour: string
  /** With a continuous scheme, a CSS colour for bars and backgrounds. Their tone would suggest thresholds that do not exist. */
  blend?: string
  /** Whether a value mapping applies. */
  mapped?: boolean
  /** The threshold that gives the value its colour, such as "≥ 80%". */
  threshold?: string
}

function written(value: Cell, config: Json, type: Styled['type']): string {
  const [unit, noValue] = [text(config.unit), text(config.noValue)]
  if (value === null || (Number.isNaN(value) && noValue)) return noValue
  if (type === 'time') return format(Number(value), /^(dateTime|time:)/.test(unit) ? unit : 'dateTimeAsIso')
  // A label stays as it is unless it is a number and has been given a unit.
  if (typeof value === 'string' && (number(value) === undefined || ['', 'none', 'short', 'string'].includes(unit))) return value
  return format(Number(value), unit || 'none', number(config.decimals))
}

export function display(value: Cell, config: Json, scale: Scale, type: Styled['type'] = 'number'): Shown {
  const result = mapped(value, config)
  const own = text(result?.text) || written(value, config, type)
  // The prefix and the postfix are those of an old singlestat.
  const shown = { text: value === null ? own : text(config.prefix) + own + text(config.postfix), mapped: !!result }
  if (result?.color || value === null || Number.isNaN(value)) return { ...shown, colour: text(result?.color) }
  const n = typeof value === 'number' ? value : (number(value) ?? -Infinity)
  if ((colourMode(config) || 'thresholds') !== 'thresholds')
    return { ...shown, colour: fixedColour(config), ...inScheme(config, shareOf(n, scale)) }
  const steps = thresholdsOf(config, scale)
  const i = steps.findLastIndex((step) => n >= step.value)
  const limit = Number.isFinite(n) ? steps[i || 1]?.value : undefined
  const threshold = limit === undefined ? undefined : `${i ? '≥' : '<'} ${format(limit, text(config.unit) || 'none')}`
  return { ...shown, colour: steps[i]?.colour ?? '', threshold }
}
