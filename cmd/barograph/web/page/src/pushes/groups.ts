import { showTime } from '../app/time'
import type { Labels } from '../app/words'

/** PushedGroup is a group of series that was pushed with the Pushgateway's API. */
export interface PushedGroup {
  /** The group's address below metrics/, which is safe in a URL. */
  path: string
  labels: Labels
  lastPush?: string
  lastFailure?: string
  lastFailureReason?: string
  series: number
}

/** PushedGroups is one page of the groups that match a search. */
export interface PushedGroups {
  groups: PushedGroup[]
  total: number
  next?: string
}

export interface PushedSeries {
  labels: Labels
  /** The labels that queries see, if they are others. */
  storedLabels?: Labels
  type: string
  help?: string
  value: string
}

/** lastPushFailed reports whether the most recent push was rejected. */
export const lastPushFailed = ({ lastPush, lastFailure }: PushedGroup): boolean =>
  !!lastFailure && (!lastPush || Date.parse(lastFailure) > Date.parse(lastPush))

/** ownLabels returns the labels that tell a series from the others in its group. */
export const ownLabels = (series: PushedSeries, group: PushedGroup): [string, string][] =>
  Object.entries(series.labels).filter(([name, value]) => name !== '__name__' && value !== '' && group.labels[name] !== value)

/** selectorOf returns a PromQL selector for the series with these labels. */
export function selectorOf(labels: Labels): string {
  const matchers = Object.entries(labels).map(
    ([name, value]) => `${/^[a-zA-Z_]\w*$/.test(name) ? name : JSON.stringify(name)}=${JSON.stringify(value)}`,
  )
  return `{${matchers.join(', ')}}`
}

/** showPushed writes a value in full, and adds the date if it is a timestamp. */
export function showPushed({ labels, value }: PushedSeries): string {
  const n = Number(value)
  if (!Number.isFinite(n)) return value
  const isTime = /_(time|timestamp|unixtime)(_seconds)?$|_last_(success|run)(_seconds)?$/.test(labels.__name__ ?? '') && n > 1e9 && n < 1e10
  return isTime ? `${n} (${showTime(n * 1000)})` : String(n)
}
