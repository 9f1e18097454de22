import { expect, test } from 'vitest'
import { calculate } from './calculations'
import { type ChartLine, type LineStyle, layOut, styled } from './layout'

function sheet(lines: Omit<ChartLine, 'name'>[], defaults: LineStyle = {}) {
  const [times, step] = [[0, 1000], 1000]
  const all = styled(
    lines.map((l) => ({ ...l, name: 'same' })),
    defaults,
    times,
    step,
  )
  return layOut({ times, step, lines: all, defaults, thresholds: [], shades: [] })
}

test('lines are samples or values, and override the defaults', () => {
  const { traces } = sheet(
    [
      { values: [[1, '7']], fill: undefined },
      { values: [3], fill: 0 },
    ],
    { fill: 0.5 },
  )
  expect(traces.map((t) => t.line)).toEqual([
    [null, 7],
    [3, null],
  ])
  expect(traces.map((t) => t.fill)).toEqual([0.5, 0])
  expect(new Set(traces.map((t) => t.key)).size).toBe(2)
})

test('negative lines stack below zero and keep their values', () => {
  const lines = [
    { values: [1, 2] },
    { values: [3, 4], negative: true },
    { values: [5, 6], negative: true },
    { values: [9, 9], stack: 'none' as const },
  ]
  const { traces } = sheet(lines, { stack: 'normal' })
  expect(traces.map((t) => t.line)).toEqual([
    [1, 2],
    [-3, -4],
    [-8, -10],
    [9, 9],
  ])
  expect(traces[2]?.values).toEqual([5, 6])
})

test('a stack of percentages fills each side of zero', () => {
  const { traces, left } = sheet([{ values: [1, 0] }, { values: [3, 0] }, { values: [5, null], negative: true }], {
    stack: 'percent',
    unit: 'bytes',
  })
  expect(traces.map((t) => t.line)).toEqual([
    [0.25, 0],
    [1, 0],
    [-1, null],
  ])
  expect(left).toMatchObject({ range: [-1, 1], unit: 'percentunit' })
})

test('a second unit gets the right axis, and its own stack', () => {
  const { traces, left, right } = sheet([{ values: [1, 100] }, { values: [1, 2], unit: 's', max: 5 }], { unit: 'bytes', stack: 'normal' })
  expect(left).toMatchObject({ range: [0, 105], unit: 'bytes' })
  expect(right).toMatchObject({ range: [0, 5], unit: 's' })
  expect(traces[1]).toMatchObject({ right: true, line: [1, 2] })
})

test('the axis is never empty', () => {
  expect(sheet([]).left.range).toEqual([0, 1])
  expect(sheet([{ values: [0, 0] }]).left.range).toEqual([0, 1])
  expect(sheet([{ values: [99, 100] }], { min: 0 }).left.range).toEqual([0, 110])
  expect(sheet([{ values: [99, 100] }], { min: 0, max: 100 }).left.range).toEqual([0, 100])
  expect(sheet([{ values: [1, 2] }], { min: 10 }).left.range).toEqual([10, 20])
  expect(sheet([{ values: [100, 101] }], { max: 10 }).left.range).toEqual([0, 10])
})

test('calculations skip gaps and NaN', () => {
  const line = [null, 4, 1, null, 10, NaN, null]
  const ids = ['firstNotNull', 'lastNotNull', 'last', 'min', 'max', 'mean', 'median', 'sum', 'count', 'range', 'diff', 'toString']
  expect(ids.map((id) => calculate(id, line))).toEqual([4, 10, NaN, 1, 10, 5, 4, 15, 3, 9, 6, undefined])
  expect(calculate('max', [null, NaN])).toBeUndefined()
})
