import { expect, test } from 'vitest'
import { barsOf } from './bars'

test('exponential buckets are equally wide, with gaps', () => {
  const bars = barsOf({ count: '15', sum: '40', buckets: [[0, '1', '2', '5'], [0, '4', '8', '10']] })
  expect(bars.map((b) => [b.left, b.width, b.height].map((v) => Number(v.toFixed(3))))).toEqual([[0, 0.333, 0.5], [0.667, 0.333, 1]])
  expect(bars[1]!.text).toBe('4 – 8: 10')
})

test('buckets around zero and without an end stand side by side', () => {
  const bars = barsOf({ count: '3', sum: '0', buckets: [[3, '-0.001', '0.001', '1'], [0, '-Inf', '-1', '2'], [0, '1', '+Inf', '0']] })
  expect(bars.map((b) => [b.left, b.width, b.height])).toEqual([[0, 1 / 3, 1], [1 / 3, 1 / 3, 0.5], [2 / 3, 1 / 3, 0]])
  expect(bars[0]!.text).toBe('-Inf – -1: 2')
  expect(barsOf({ count: '0', sum: '0' })).toEqual([])
})
