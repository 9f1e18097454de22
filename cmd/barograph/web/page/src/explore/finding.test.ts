import { expect, test } from 'vitest'
import { expressionOf, Finder, metricsOf, seriesOf } from './finding'

const known = {
  http_requests: [{ type: 'counter', help: 'Requests that were answered.', unit: '' }],
  latency_seconds: [{ type: 'histogram', help: 'Time of an answer.', unit: '' }],
  gc_seconds: [{ type: 'summary', help: 'Pauses.', unit: 'seconds' }],
  native_seconds: [{ type: 'histogram', help: '', unit: '' }],
}
const names = ['gc_seconds', 'gc_seconds_count', 'gc_seconds_sum', 'http_requests_total', 'latency_seconds_bucket', 'latency_seconds_count', 'latency_seconds_sum', 'native_seconds', 'node_memory_free_bytes', 'thread_count']
const metrics = metricsOf(names, known)

test('each metric has an expression for its type', () => {
  expect(Object.fromEntries(metrics.map((m) => [m.name, expressionOf(m)]))).toEqual({
    gc_seconds: 'gc_seconds',
    http_requests_total: 'rate(http_requests_total[5m])',
    latency_seconds: 'histogram_quantile(0.9, sum by (le) (rate(latency_seconds_bucket[5m])))',
    native_seconds: 'histogram_quantile(0.9, sum(rate(native_seconds[5m])))',
    node_memory_free_bytes: 'node_memory_free_bytes',
    thread_count: 'thread_count',
  })
  expect(metrics.find((m) => m.name === 'latency_seconds')).toMatchObject({ type: 'histogram', unit: 'seconds' })
  const counts = new Map([['latency_seconds_bucket', 10], ['latency_seconds_sum', 1]])
  expect(metrics.map((m) => seriesOf(m, counts))).toEqual([undefined, undefined, 11, undefined, undefined, undefined])
  expect(expressionOf({ name: 'http.requests', names: ['http.requests'], type: 'counter' })).toBe('rate({"http.requests"}[5m])')
})

test('a name that ends with _bucket makes no histogram by itself', () => {
  const gauge = [{ type: 'gauge', help: '', unit: '' }]
  const shown = (...args: Parameters<typeof metricsOf>) => metricsOf(...args).map((m) => [m.name, m.type, expressionOf(m)])
  expect(shown(['s3_bucket'], { s3_bucket: gauge })).toEqual([['s3_bucket', 'gauge', 's3_bucket']])
  expect(shown(['s3', 's3_bucket'], {})).toEqual([['s3', '', 's3'], ['s3_bucket', '', 's3_bucket']])
  expect(shown(['x_bucket', 'x_count', 'x_sum'], {})).toEqual([['x', 'histogram', 'histogram_quantile(0.9, sum by (le) (rate(x_bucket[5m])))']])
})

test('a gauge and its namesake with _total keep their own types', () => {
  const gauge = { type: 'gauge', help: 'In use.', unit: '' }
  const counter = { type: 'counter', help: 'Ever used.', unit: '' }
  const shown = (entries: (typeof gauge)[]) => metricsOf(['x', 'x_total', 'constructor'], { x: entries }).map((m) => `${m.type} ${m.help}`.trim())
  expect(shown([counter, gauge])).toEqual(['gauge In use.', 'counter Ever used.', ''])
  expect(shown([counter])).toEqual(['', 'counter Ever used.', ''])
  expect(shown([gauge])).toEqual(['gauge In use.', 'counter', ''])
})

test('metrics are found by several words, by their help, and with typos at the end', () => {
  const find = (text: string) => new Finder(metrics).find(text).best.map((m) => m.name)
  expect(find('mem node')).toEqual(['node_memory_free_bytes'])
  expect(find('answer')).toEqual(['http_requests_total', 'latency_seconds'])
  expect(find('latency_seconds_bucket')).toEqual(['latency_seconds'])
  expect(find('seconds')).toEqual(['gc_seconds', 'latency_seconds', 'native_seconds'])
  expect(find('memroy')).toEqual(['node_memory_free_bytes'])
  expect(find('reqests http')).toEqual(['http_requests_total'])
  expect(find('htpp_requests')).toEqual(['http_requests_total'])
  expect(find('zebra')).toEqual([])
  expect(find('')).toHaveLength(6)
})

test('a search does not depend on the ones before it', () => {
  const finder = new Finder(metrics)
  for (const typed of ['reqests http answ', 'sec time', 'htpp_requests', 'n s']) {
    for (let end = 0; end <= typed.length; end++) {
      const text = typed.slice(0, end)
      expect(finder.find(text), text).toEqual(new Finder(metrics).find(text))
    }
  }
})

test('names that begin with the search come first, and typos last', () => {
  const ranked = metricsOf(['a_tenp', 'b', 'c_temp', 'größe_temp', 'temp'], { b: [{ type: 'gauge', help: 'A Temperature.', unit: '' }] })
  const find = (text: string) => new Finder(ranked).find(text).best.map((m) => m.name)
  expect(find('temp')).toEqual(['temp', 'c_temp', 'größe_temp', 'b', 'a_tenp'])
  expect(new Finder(ranked).find('temp', 2)).toMatchObject({ count: 5, best: [{ name: 'temp' }, { name: 'c_temp' }] })
  expect(find('gröse')).toEqual(['größe_temp'])
})

// cpuTime is in milliseconds. Unlike wall time it does not depend on other processes.
declare const process: { cpuUsage(): { user: number } }
const cpuTime = () => process.cpuUsage().user / 1000

test('20,000 names are searched within one key', () => {
  const many = Array.from({ length: 20000 }, (_, i) => `service${i % 300}_component${i % 70}_requests_${i}_total`)
  const finder = new Finder(metricsOf(many, {}))
  for (const text of ['s', 'service29', 'servcie29', 'componnet7 servcie29']) {
    finder.find('warm')
    const begin = cpuTime()
    expect(finder.find(text).count, text).toBeGreaterThan(0)
    expect(cpuTime() - begin, text).toBeLessThan(500)
  }
})
