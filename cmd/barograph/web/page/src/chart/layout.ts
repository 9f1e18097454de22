// Turns the options of a chart into a sheet.
import type { ComponentChildren } from 'preact'
import { logarithmic, rangeOf } from './axes'
import { colourOf } from './colours'
import { align, bridge, extentOf, integral, type Line, type Samples } from './lines'
import type { Axis, Shade, Sheet, Trace } from './sheet'
import { shares, stack } from './stack'

/** LineStyle can be set for a whole chart, and for each line. */
export interface LineStyle {
  /** A Grafana unit ID. Lines with another unit than the first get the right axis. */
  unit?: string
  decimals?: number
  /** Positive and negative lines form separate stacks, and so do the lines of each axis. */
  stack?: 'none' | 'normal' | 'percent'
  shape?: 'line' | 'bars' | 'points'
  /** Draws points in place of a line whose width is 0. Its area stays. */
  points?: boolean
  /** The opacity of the area, from 0 to 1. By default, stacks and single lines are filled. */
  fill?: number
  /** In pixels. */
  width?: number
  /** The lengths of dashes and gaps, in pixels. */
  dash?: number[]
  /** The ends of the line's axis. By default, it fits the values. */
  min?: number
  max?: number
  /** Values that the axis includes, even if the lines do not reach them. */
  including?: number[]
  /** The base of a logarithmic axis. */
  log?: number
  axisLabel?: string
}

export interface ChartLine extends LineStyle {
  name: string
  /** The samples of a range query as the API returns them, or one value for each step. */
  values: Samples | Line
  /** A CSS colour, such as var(--bad-fill). By default, lines take the palette's colours in turn. */
  colour?: string
  /** Draws the line below zero. Its values keep their sign in the legend and the tooltip. */
  negative?: boolean
  /** Overrides the choice by unit. */
  axis?: 'left' | 'right'
  /** Values that are at most this far apart are connected, in milliseconds. By default, every missing value is a gap. */
  span?: number
  /** The line is not drawn until the user chooses it in the legend. */
  hidden?: boolean
  hideInLegend?: boolean
  /** Follows the name in the legend. */
  links?: ComponentChildren
}

/** ChartThreshold is a dashed line on the left axis. It is red by default. */
export interface ChartThreshold {
  value: number
  colour?: string
  label?: string
}

/** Styled is a line with the chart's defaults applied, and its values on the steps. */
export type Styled = Omit<ChartLine, 'values'> & Pick<Trace, 'key' | 'colour' | 'values'>

/** lightFill is the opacity of the areas below count lines. Overlapping areas would look muddy, or like a stack. */
export function lightFill(count: number): number {
  return count === 1 ? 0.12 : 0
}

/** stackFill is the opacity of the areas in a stack. */
export const stackFill = 0.4

function isSamples(values: Samples | Line): values is Samples {
  return Array.isArray(values[0])
}

export function styled(lines: ChartLine[], defaults: LineStyle, times: number[], step: number): Styled[] {
  const seen = new Map<string, number>()
  return lines.map((line, i) => {
    // Names need not be unique.
    const count = seen.get(line.name) ?? 0
    seen.set(line.name, count + 1)
    const { values } = line
    return {
      ...defaults,
      ...Object.fromEntries(Object.entries(line).filter(([, v]) => v !== undefined && v !== null)),
      key: `${count}:${line.name}`,
      name: line.name,
      colour: line.colour ?? colourOf(i),
      values: isSamples(values) ? align(values, times, step) : times.map((_, n) => values[n] ?? null),
    }
  })
}

interface Layout {
  times: number[]
  step: number
  /** The lines that are not hidden. */
  lines: Styled[]
  defaults: LineStyle
  thresholds: ChartThreshold[]
  shades: Shade[]
}

const unitOf = (line: LineStyle) => (line.stack === 'percent' ? 'percentunit' : line.unit || 'short')

export function layOut({ times, step, lines, defaults, thresholds, shades }: Layout): Sheet {
  const first = lines.find((l) => l.axis !== 'right')
  const onRight = (l: Styled) => !!first && (l.axis ? l.axis === 'right' : unitOf(l) !== unitOf(first))
  const pairs = lines.map((style) => {
    const stacked = style.stack === 'normal' || style.stack === 'percent'
    const line = style.span && (style.shape ?? 'line') === 'line' ? bridge(style.values, Math.ceil(style.span / step)) : style.values
    const trace: Trace = {
      ...style,
      line: style.negative ? line.map((v) => v && -v) : line,
      right: onRight(style),
      width: style.width ?? (lines.length > 50 ? 1 : 1.5),
      fill: style.fill ?? (stacked ? stackFill : lightFill(lines.length)),
    }
    return { style, trace }
  })
  let limits = thresholds.map((t) => t.value)
  const axis = (right: boolean): Axis => {
    const own = pairs.filter((p) => p.trace.right === right)
    for (const mode of ['normal', 'percent']) {
      const traces = own.filter((p) => p.style.stack === mode).map((p) => p.trace)
      const values = traces.map((t) => t.line)
      const layers = stack(mode === 'percent' ? shares(values) : values)
      for (const [i, trace] of traces.entries()) Object.assign(trace, { line: layers[i]?.top, base: layers[i]?.base })
    }
    const style = own[0]?.style ?? defaults
    if (style.log && style.stack !== 'percent') {
      const { place, ...scale } = logarithmic(
        [...own.map((p) => p.trace.line), (style.including ?? []).filter((v) => v > 0)],
        style.log,
        style.min,
        style.max,
      )
      const placed = (line: Line) => line.map((v) => (v === null ? null : place(v)))
      for (const { trace } of own) Object.assign(trace, { line: placed(trace.line), base: trace.base && placed(trace.base) })
      if (!right) limits = limits.map(place)
      return { ...scale, unit: unitOf(style), label: style.axisLabel }
    }
    const drawn = own.flatMap(({ trace }) => [trace.line, trace.base ?? (trace.shape === 'bars' ? [0] : [])])
    const extent = extentOf([...drawn, style.including ?? []])
    const fitted = rangeOf(extent, right ? [] : limits.filter(Number.isFinite))
    const range: Axis['range'] =
      style.stack === 'percent'
        ? [extent && extent[0] < 0 ? -1 : 0, extent && extent[0] < 0 && extent[1] <= 0 ? 0 : 1]
        : bounded(fitted, style, extent)
    return { range, unit: unitOf(style), label: style.axisLabel, integers: integral(own.map((p) => p.trace.line)) }
  }
  return {
    times,
    step,
    left: axis(false),
    right: pairs.some((p) => p.trace.right) ? axis(true) : undefined,
    traces: pairs.map((p) => p.trace),
    thresholds: thresholds.map(({ colour, label }, i) => ({ line: limits[i] ?? Number.NaN, colour, label })),
    shades,
  }
}

// The space above the highest value of an axis with a minimum, as a share of the distance between the two.
const headroom = 0.1

/** bounded applies the ends that were set, and keeps the range from becoming empty. */
function bounded(fitted: Axis['range'], { min, max }: LineStyle, extent?: [number, number]): Axis['range'] {
  // Values that are all zero, such as a rate of errors, lie at the bottom.
  const low = min ?? (fitted[0] === -1 && !extent?.some(Boolean) ? 0 : fitted[0])
  // The fitted margin is too small if a minimum stretches the axis far beyond the values.
  const padded = extent && min !== undefined ? extent[1] + (extent[1] - min) * headroom : -Infinity
  const high = max ?? Math.max(fitted[1], padded)
  if (low < high) return [low, high]
  return typeof min === 'number' ? [low, low + (Math.abs(low) || 1)] : [high - (Math.abs(high) || 1), high]
}
