/** Histogram is a native histogram as the API writes it. A bucket is [which bounds belong to it, lower, upper, count]. */
export interface Histogram {
  count: string
  sum: string
  buckets?: [number, string, string, string][]
}

/** Labels of a series, with __name__. */
export type Labels = Record<string, string>

/** Series is one of a range query's answer, or of a range selector's. Times are in seconds. */
export interface Series {
  metric: Labels
  values?: [number, string][]
  histograms?: [number, Histogram][]
  /** The times at which the comparison that the series is part of is true, if it is known. */
  holds?: Set<number>
}

/** Exemplar has those of one series. */
export interface Exemplar {
  seriesLabels: Labels
  exemplars: { labels: Labels; value: string; timestamp: number }[]
}

/** Sample is one of an instant query's answer. */
export interface Sample {
  metric: Labels
  value?: [number, string]
  histogram?: [number, Histogram]
}

/** Instant is the answer of an instant query. */
export type Instant =
  | { resultType: 'vector'; result: Sample[] }
  | { resultType: 'matrix'; result: Series[] }
  | { resultType: 'scalar'; result: [number, string] }
  | { resultType: 'string'; result: [number, string] }

/** isIncomplete reports whether the warnings of a query say that data was left out of its evaluation. */
export const isIncomplete = (warnings: string[]): boolean => warnings.some((w) => !/^PromQL |truncated due to limit/.test(w))

/** keyOf is the same text for the same labels. */
export function keyOf(metric: Labels): string {
  return JSON.stringify(Object.entries(metric).sort(([a], [b]) => (a < b ? -1 : 1)))
}

/** split tells labels that all series have with the same value from those that differ, in the order of the alphabet, the metric's name first. */
export function split(all: Labels[]): { common: Labels; differ: string[] } {
  const common: Labels = { ...all[0] }
  const names = new Set<string>()
  for (const metric of all) {
    for (const name in metric) names.add(name)
    for (const name in common) if (metric[name] !== common[name]) delete common[name]
  }
  const differ = [...names].filter((name) => !(name in common))
  return { common, differ: differ.sort((a, b) => (a === '__name__' ? -1 : b === '__name__' ? 1 : a < b ? -1 : 1)) }
}

const plain = /^[a-zA-Z_][a-zA-Z0-9_]*$/
const plainMetric = /^[a-zA-Z_:][a-zA-Z0-9_:]*$/

/** quoted is a text as a string of PromQL. */
export function quoted(text: string): string {
  return JSON.stringify(text)
}

/** labelName is the name of a label as PromQL reads it. */
export function labelName(name: string): string {
  return plain.test(name) ? name : quoted(name)
}

/** nameOf writes labels as PromQL has them: up{job="node"}. Without names, all of them are written. */
export function nameOf(metric: Labels, names = Object.keys(metric).sort()): string {
  const matchers = names.filter((name) => name !== '__name__' && metric[name] !== undefined).map((name) => `${labelName(name)}=${quoted(metric[name]!)}`)
  let name = names.includes('__name__') ? (metric.__name__ ?? '') : ''
  if (name && !plainMetric.test(name)) {
    matchers.unshift(quoted(name))
    name = ''
  }
  return matchers.length || !name ? `${name}{${matchers.join(', ')}}` : name
}
