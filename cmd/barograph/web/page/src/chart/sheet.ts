// A sheet describes everything that a plot draws. Charts and the query page each build one from their data.
import type { Line } from './lines'

/** Trace is a series on a sheet. */
export interface Trace {
  key: string
  name: string
  /** A CSS colour. */
  colour: string
  /** The values that are shown as text. */
  values: Line
  /** The values that are drawn, which may be negated or stacked. */
  line: Line
  /** The lower edge of the series in a stack. */
  base?: Line
  /** The values of a day earlier. */
  yesterday?: Line
  /** Whether it belongs to the right axis. */
  right?: boolean
  unit?: string
  decimals?: number
  shape?: 'line' | 'bars' | 'points'
  points?: boolean
  width: number
  /** The opacity of the area, from 0 to 1. */
  fill: number
  dash?: number[]
}

/** Axis is an axis of values. In a heatmap, its range counts rows. */
export interface Axis {
  range: [number, number]
  unit?: string
  label?: string
  /** All values are integers, so no tick lies between two integers. */
  integers?: boolean
  /** On a logarithmic axis, a line at v stands for base ** (low + v). */
  log?: { base: number; low: number }
}

/** Threshold is a dashed line on the left axis. */
export interface Threshold {
  line: number | Line
  label?: string
  colour?: string
}

/** Shade is a time range with a tinted background. Times are in milliseconds. */
export interface Shade {
  start: number
  end: number
  /** A CSS colour, which is drawn faintly. The default is grey. */
  colour?: string
  label?: string
}

/** Heat is how many observations fell into each bucket at each step. */
export interface Heat {
  /** The ends of the rows, one more than there are rows, ascending. The first and the last may be infinite. */
  ends: number[]
  /** For each row, from the lowest, the count at each step. Null where there was no histogram. */
  rows: Line[]
  most: number
  /** Set if the rows have names instead of ends. */
  names?: string[]
  /** Set if the rows do not hold counts, but indexes into this list. */
  states?: { text: string; colour: string }[]
  /** The unit of the counts. */
  unit?: string
}

/** Dot is an exemplar. */
export interface Dot {
  time: number
  value: number
  labels: Record<string, string>
  series: Record<string, string>
}

/** Stretch is a part of a line, from one point to another. The points may lie between steps. */
export type Stretch = [fromStep: number, from: number, toStep: number, to: number]

export interface Sheet {
  times: number[]
  step: number
  traces: Trace[]
  left: Axis
  right?: Axis
  thresholds: Threshold[]
  shades: Shade[]
  /** Pale lines behind the traces. */
  ghosts?: { line: Line; colour: string }[]
  /** The parts of traces that lie beyond their thresholds. */
  beyond?: Stretch[]
  dots?: Dot[]
  heat?: Heat
}
