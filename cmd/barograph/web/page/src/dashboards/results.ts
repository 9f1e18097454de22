// Turns the response to a query into frames, in the format that the query asks for.
import { numberOf, type Samples, stepsOf } from '../chart/lines'
import type { Instant, Labels, Series } from '../query/answer'
import { heatOf } from '../query/graph/heat'
import { checkRows, type Field, type Frame, natural, newField } from './frames'
import type { Query } from './queries'
import { seriesName } from './variables'

export const labelOf = (labels: Labels | undefined, name: string): string => (labels && Object.hasOwn(labels, name) && labels[name]) || ''

function seriesOf({ expr }: Query, data: Instant): Series[] {
  if (data.resultType === 'matrix') return data.result
  if (data.resultType !== 'vector') return [{ metric: {}, values: [data.result] }]
  const series = data.result.map((s) => ({ metric: s.metric, values: s.value && [s.value], histograms: s.histogram && [s.histogram] }))
  // An instant vector has no order unless the query asks for one, and values must not change places with each refresh.
  if (/\b(sort\w*|topk|bottomk)\s*(\(|by\b|without\b)/.test(expr)) return series
  const keys = new Map(series.map((s) => [s, seriesName(s.metric)]))
  return series.sort((a, b) => natural.compare(keys.get(a) ?? '', keys.get(b) ?? ''))
}

/** samplesOf represents a native histogram by its count. */
const samplesOf = ({ values, histograms = [] }: Series): Samples => values ?? histograms.map(([time, h]) => [time, h.count])

const millis = (seconds: number) => Math.round(seconds * 1000)

/** table has a column for each label, and a row for each sample. */
function table({ target: { refId }, valueName }: Query, series: Series[]): Frame {
  checkRows(series.reduce((count, s) => count + samplesOf(s).length, 0))
  const column = <T>(cell: (sample: Samples[number], labels: Labels) => T) =>
    series.flatMap((s) => samplesOf(s).map((sample) => cell(sample, s.metric)))
  const labels = [...new Set(series.flatMap((s) => Object.keys(s.metric)))].sort().map((name) => {
    const cells = column((_, labels) => labelOf(labels, name))
    return name === 'le'
      ? newField(
          name,
          'number',
          refId,
          cells.map((le) => (le ? numberOf(le) : null)),
        )
      : newField(name, 'string', refId, cells)
  })
  const [times, values] = [column(([time]) => millis(time)), column(([, value]) => numberOf(value))]
  return { refId, fields: [newField('Time', 'time', refId, times), ...labels, newField(valueName, 'number', refId, values)] }
}

/** buckets subtracts from each bucket of a histogram the one below it. Their bounds are in le, or else in the legend's label. */
function buckets({ legend }: Query, series: Series[]): Series[] {
  const label = (series.every((s) => !s.metric.le) && /\{\{\s*(.+?)\s*\}\}/.exec(legend)?.[1]) || 'le'
  const below = new Map<string, Map<number, number>>()
  const bound = (s: Series) => numberOf(labelOf(s.metric, label))
  return series
    .toSorted((a, b) => bound(a) - bound(b) || 0)
    .map((s) => {
      const key = seriesName({ ...s.metric, [label]: '' })
      const counts = below.get(key) ?? new Map<number, number>()
      below.set(key, counts)
      const values = samplesOf(s).map(([time, text]): Samples[number] => {
        const own = numberOf(text) - (counts.get(time) ?? 0)
        counts.set(time, numberOf(text))
        return [time, String(Math.abs(own) < 1e-9 ? 0 : own)]
      })
      return { metric: s.metric, values }
    })
}

/** nativeBuckets adds up native histograms, and returns a series for each bucket. The first, which is empty, marks the lower end. */
function nativeBuckets({ start, end, step }: Query, series: Series[]): Series[] {
  const times = stepsOf(start, end, step)
  const { ends = [], rows = [] } = heatOf(series, times, step) ?? {}
  return ends.map((le, i) => ({
    metric: { le: String(le).replace('Infinity', 'Inf').replace(/^I/, '+I') },
    values: times.flatMap((time, n): Samples => (rows[0]?.[n] === null ? [] : [[time / 1000, String(rows[i - 1]?.[n] ?? 0)]])),
  }))
}

function timeSeries({ target: { refId }, expr, legend }: Query, series: Series[]): Frame[] {
  const unnamed = legend.includes('{{') ? 'Value' : expr
  const labelNames = new Set(series.flatMap((s) => Object.keys(s.metric)))
  return series.map((s) => {
    let name = legend.replace(/\{\{\s*(.+?)\s*\}\}/g, (_, label) => labelOf(s.metric, label))
    if (legend === '__auto') name = labelNames.size === 1 ? Object.values(s.metric).join() : ''
    const samples = samplesOf(s)
    const [times, values] = [samples.map(([time]) => millis(time)), samples.map(([, value]) => numberOf(value))]
    const field: Field = {
      ...newField(labelOf(s.metric, '__name__') || 'Value', 'number', refId, values),
      name: name.trim() || seriesName(s.metric) || unnamed,
      labels: s.metric,
    }
    return { refId, fields: [newField('Time', 'time', refId, times), field] }
  })
}

/** framesOf returns nothing for an empty response. With keepBuckets, native histograms become their buckets instead of their count. */
export function framesOf(query: Query, data: Instant, keepBuckets = false): Frame[] {
  const series = seriesOf(query, data)
  if (!series.length) return []
  if (query.format === 'table') return [table(query, series)]
  const cumulative = query.format === 'heatmap'
  if ((cumulative || keepBuckets) && series.some((s) => s.histograms?.length))
    return timeSeries({ ...query, legend: '{{le}}' }, nativeBuckets(query, series))
  if (cumulative) return timeSeries({ ...query, legend: query.legend || '__auto' }, buckets(query, series))
  const frames = timeSeries(query, series)
  const name = (frame: Frame) => frame.fields[1]?.name ?? ''
  return data.resultType === 'matrix' ? frames.sort((a, b) => natural.compare(name(a), name(b))) : frames
}
