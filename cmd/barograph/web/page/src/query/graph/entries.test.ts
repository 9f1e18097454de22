import { expect, test } from 'vitest'
import type { Sample, Series } from '../answer'
import { entriesOf, type Order, readOrder, sorted, writeOrder } from './entries'
import { rowsOf } from './sheet'

const samples: Sample[] = [
  { metric: { n: 'a10' }, value: [2, '3'] },
  { metric: { n: 'nan' }, value: [2, 'NaN'] },
  { metric: { n: 'a9' }, value: [2, '+Inf'] },
  { metric: { n: 'histogram' }, histogram: [2, { count: '5', sum: '1' }] },
]
const series: Series[] = [
  { metric: { n: 'gone' }, values: [[0, '100']] },
  {
    metric: { n: 'a10' },
    values: [
      [0, '1'],
      [1, '7'],
    ],
  },
]
const entries = entriesOf(samples, rowsOf(series, [0, 1000], 1000, new Map()))

test('the table has the series of the graph and of the instant query', () => {
  expect(entries[0]).toMatchObject({ min: 1, max: 7, last: 7, colour: expect.any(String) })
  expect(entries[0]?.stale).toBeUndefined()
  expect(entries[1]?.colour).toBeUndefined()
  expect(entries[4]).toMatchObject({ metric: { n: 'gone' }, last: 100, stale: 0 })
})

test('a series that goes on is not stale, although a comparison leaves it out', () => {
  const [below] = entriesOf([], rowsOf(series.slice(1), [0, 1000], 1000, new Map()))
  expect(below).toMatchObject({ last: 7, stale: undefined })
})

test('series without a current number come last', () => {
  const names = (order?: Order) =>
    sorted(entries, order)
      .map((e) => e.metric.n)
      .join(' ')
  expect(names()).toBe('a10 nan a9 histogram gone')
  expect(names({ value: 'last', down: true })).toBe('a9 a10 histogram nan gone')
  expect(names({ value: 'last', down: false })).toBe('histogram a10 a9 nan gone')
  expect(names({ value: 'max', down: true })).toBe('gone a10 nan a9 histogram')
  expect(names({ label: 'n', down: false })).toBe('a9 a10 gone histogram nan')
})

test('a link holds an order', () => {
  const orders: Order[] = [
    { value: 'max', down: true },
    { label: 'max', down: false },
    { label: '-a:b', down: true },
  ]
  expect(orders.map(writeOrder).map((text) => readOrder(text))).toEqual(orders)
  expect(readOrder('nonsense')).toBeUndefined()
})
