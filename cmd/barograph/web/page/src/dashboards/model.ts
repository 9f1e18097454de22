// A dashboard as the web UI knows it. read.ts builds it from Grafana's JSON model.
import type { Json } from './json'

export interface Dashboard {
  title: string
  description: string
  from: string
  to: string
  refresh: string
  variables: Variable[]
  rows: Row[]
  links: Link[]
  /** What the dashboard as a whole asks for that has no effect here, as sentences. */
  ignored: string[]
}

/** Row is a group of panels. The panels above the first row form one without a title. */
export interface Row {
  title?: string
  collapsed: boolean
  /** The variable for whose values the row is repeated. */
  repeat: string
  panels: Panel[]
}

/** Box is a place in a grid of 24 columns. */
export interface Box {
  x: number
  y: number
  w: number
  h: number
}

export interface Panel {
  id: string
  type: string
  title: string
  description: string
  box: Box
  repeat: string
  /** How many repeated panels share a line. */
  perLine: number
  targets: Target[]
  /** The minimum step. */
  interval: string
  maxDataPoints?: number
  timeFrom: string
  timeShift: string
  transformations: Json[]
  defaults: Json
  overrides: Json[]
  options: Json
  links: Link[]
  /** What the panel asks for that has no effect here, as sentences. */
  ignored: string[]
}

export interface Target {
  refId: string
  expr: string
  legend: string
  instant: boolean
  /** table, heatmap, or anything else for time series. */
  format: string
  /** The minimum step. */
  interval: string
  /** The number of pixels for each step. */
  intervalFactor: number
}

export interface Option {
  text: string
  value: string
}

export interface Variable {
  name: string
  label: string
  description: string
  type: string
  query: string
  regex: string
  /** Grafana's number for the order of the options. */
  sort: number
  multi: boolean
  includeAll: boolean
  allValue: string
  hidden: boolean
  /** The values that were selected when the file was saved. */
  saved: string[]
  /** Set if an interval variable offers a fraction of the time range. */
  auto?: { count: number; min: string }
}

/** Link leads to a URL, or else to the dashboards that have all of the tags. */
export interface Link {
  title: string
  url?: string
  tags: string[]
  keepTime: boolean
  includeVars: boolean
}

export const columns = 24

export const isOverTime = (type: string): boolean => ['timeseries', 'heatmap', 'state-timeline'].includes(type)
