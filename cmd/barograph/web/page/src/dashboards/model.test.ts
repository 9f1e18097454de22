import { expect, test } from 'vitest'
import { seriesColour, toneOf } from './colours'
import { display } from './display'
import { reduce } from './frames'
import { constant } from './interpolate'
import { layOut, maxPanels } from './layout'
import { planOf } from './queries'
import { Queue } from './queue'
import { readDashboard } from './read'
import { drawn, instant, panelOf } from './testing'

const values = (count: number) => new Map([['v', { selected: Array.from({ length: count }, (_, i) => ({ text: `${i}`, value: `${i}` })) }]])
const boxes = (json: unknown, count = 0) =>
  layOut(readDashboard(json).rows, values(count)).rows.map((r) => r.panels.map((p) => Object.values(p.box)))

test('rows, gaps and repeated panels', () => {
  const panels = [
    { gridPos: { x: 0, y: 90, w: 6, h: 3 } },
    { gridPos: { x: 0, y: 5, w: 6, h: 4 }, repeat: 'v', maxPerRow: 2 },
    { type: 'row', gridPos: { y: 100 }, collapsed: true, panels: [{ gridPos: { x: 30, y: 700, w: 8, h: 1e9 } }] },
  ]
  expect(boxes({ panels }, 3).map((row) => row.join(' '))).toEqual(['0,0,12,4 12,0,12,4 0,4,12,4 0,8,6,3', '16,0,8,100'])
  const repeated = readDashboard({ panels: [{ type: 'row', repeat: 'v' }, {}] }).rows
  expect(layOut(repeated, values(2)).rows.map((r) => r.panels[0]?.scope.get('v')?.selected[0]?.value)).toEqual(['0', '1'])
  expect(layOut(repeated, values(maxPanels))).toMatchObject({ truncated: true, rows: { length: maxPanels / 2 } })
})

test('the old schema', () => {
  expect(boxes({ rows: [{ height: '150px', panels: [{ span: 8 }, { span: 4 }, { span: 12 }] }] })[0]?.join(' ')).toBe(
    '0,0,16,4 16,0,8,4 0,4,24,4',
  )
})

test('a query without a refId gets the first free letter', () => {
  const targets = [{}, { refId: 'B' }, { hide: true }, {}, ...new Array(23).fill({})].map((t) => ({ expr: 'a', ...t }))
  expect(
    panelOf({ targets })
      .targets.map((t) => t.refId)
      .join(''),
  ).toBe('ABDEFGHIJKLMNOPQRSTUVWXYZAA')
})

test('each query has its own step', () => {
  const targets = [{ interval: '1h' }, {}, { intervalFactor: 10 }].map((t) => ({ expr: '$__interval $__rate_interval', ...t }))
  const plan = planOf(panelOf({ targets }), new Map(), { period: { from: 0, to: 7200e3 }, now: 7200e3, utc: true, scrapeInterval: 15e3 })
  expect(plan).toMatchObject({ step: 20e3, queries: [{ expr: '1h 4h', params: { step: 3600 } }, { expr: '20s 1m' }, { expr: '2m 135s' }] })
})

test('values of the wrong type are ignored', () => {
  for (const v of [null, 1, 'a', [], [null, 1, []], { a: 1 }]) {
    const panel = { gridPos: v, targets: v, fieldConfig: v, options: v, title: v, links: v, transformations: v, type: 'graph', yaxes: v }
    expect(boxes({ panels: [panel], templating: { list: v }, time: v, links: v })).toEqual([[[0, 0, 12, 8]]])
    expect(() => boxes(v)).not.toThrow()
  }
})

test.each([
  [1, 15, {}, '15s 1m 3600s'],
  [1, 60, {}, '15s 4m 3600s'],
  [1, 15, { interval: '$v' }, '2m 135s 3600s'],
  [168, 15, {}, '30m 1815s 604800s'],
  [168, 15, { timeFrom: '1h' }, '15s 1m 3600s'],
])('intervals for %d h with scrapes every %d s', (hours, scrape, more, want) => {
  const now = 1e12 + 7000
  const panel = panelOf({ targets: [{ expr: '$__interval $__rate_interval $__range' }], ...more })
  const context = { period: { from: now - hours * 3600e3, to: now }, now, utc: true, scrapeInterval: scrape * 1000 }
  expect(planOf(panel, new Map([['v', constant('2m')]]), context).queries).toMatchObject([{ expr: want }])
})

test('only steps that may read downsampled data are aligned to the clock', () => {
  const now = Date.parse('2026-03-31T10:20:30Z')
  const plan = (hours: number) =>
    planOf(panelOf({}), new Map(), { period: { from: now - hours * 3600e3, to: now }, now, utc: true, scrapeInterval: 15e3 })
  expect(plan(24)).toMatchObject({ step: 300e3, end: now })
  expect(plan(168)).toMatchObject({ step: 1800e3, start: Date.parse('2026-03-24T10:30Z'), end: Date.parse('2026-03-31T10:00Z') })
})

test.each([
  ['{{ a }}: {{constructor}}', { a: '$&' }, '$&:'],
  ['__auto', { a: 'x' }, 'x'],
  ['', { __name__: 'm', a: 'x' }, 'm{a="x"}'],
  ['{{a}}', {}, 'Value'],
  ['', {}, 'sum(m)'],
])('the legend %s', (legend, metric, want) => {
  const { frames } = drawn({ type: 'stat', targets: [{ expr: 'sum(m)', legendFormat: legend }] }, instant([metric, 1]))
  expect(frames[0]?.fields[1]?.name).toBe(want)
})

test.each([
  ['m', 'a2,a10'],
  ['sort_desc(m)', 'a10,a2'],
])('the order of %s', (expr, want) => {
  const { frames } = drawn({ type: 'stat', targets: [{ expr, legendFormat: '{{a}}' }] }, instant([{ a: 'a10' }, 1], [{ a: 'a2' }, 1]))
  expect(frames.map((f) => f.fields[1]?.name).join()).toBe(want)
})

test('reducers', () => {
  const want = {
    lastNotNull: 3,
    first: 2,
    min: 1,
    max: 6,
    mean: 3,
    sum: 12,
    median: 2.5,
    range: 5,
    diff: 1,
    delta: 7,
    count: 4,
    p75: 3.75,
    variance: 3.5,
    uniqueValues: '2, 6, 1, 3, NaN',
    other: null,
  }
  expect(Object.fromEntries(Object.keys(want).map((id) => [id, reduce([2, 6, null, 1, 3, Number.NaN], id)]))).toEqual(want)
  expect(reduce([-Infinity], 'last')).toBe(-Infinity)
  expect(['first', 'last', 'distinctCount', 'max'].map((id) => reduce(['9', '10', '9'], id))).toEqual(['9', '9', 2, 10])
})

test.each([
  [0, 'Down', 'purple'],
  [3, 'Few', 'green'],
  [159, '159 B', 'green'],
  [160, '160 B', 'red'],
  [Number.NaN, 'N/A', ''],
  [null, 'N/A', ''],
])('mappings and thresholds for %d', (value, text, colour) => {
  const mappings = [
    { type: 'value', options: { 0: { text: 'Down', color: 'purple' } } },
    { type: 'range', options: { from: null, to: 5, result: { text: 'Few' } } },
    { type: 'special', options: { match: 'null', result: { text: 'N/A' } } },
  ]
  const thresholds = {
    mode: 'percentage',
    steps: [
      { color: 'green', value: 0 },
      { color: 'red', value: 80 },
    ],
  }
  expect(display(value, { unit: 'bytes', mappings, thresholds }, { min: 0, max: 200 })).toMatchObject({ text, colour })
})

test('colours', () => {
  const names = ['dark-red', 'rgba(237, 129, 40, 0.89)', '#7EB26D', 'blue', 'text', '#888', 'url(x)']
  expect(names.map(toneOf)).toEqual(['bad', 'warn', 'good', 'info', undefined, undefined, undefined])
  expect(['#f00', '#fff', '#000', 'url(x)'].map(seriesColour)).toEqual([
    'light-dark(#ff0000, #ff0000)',
    'light-dark(#a6a6a6, #ffffff)',
    'light-dark(#000000, #333333)',
    undefined,
  ])
})

test('the queue limits tasks, and skips cancelled ones', async () => {
  const [queue, cancelled, started, ends] = [new Queue(2), new AbortController(), [] as number[], [] as (() => void)[]]
  const task = (i: number) => () => new Promise<void>((end) => started.push(i) && ends.push(end))
  const all = [0, 1, 2, 3].map((i) => queue.run((i === 2 ? cancelled : new AbortController()).signal, task(i)).catch(() => {}))
  expect(started).toEqual([0, 1])
  cancelled.abort()
  ends[0]?.()
  await expect.poll(() => started).toEqual([0, 1, 3])
  for (const end of ends) end()
  await Promise.all(all)
  expect(queue.busy).toBe(false)
})
