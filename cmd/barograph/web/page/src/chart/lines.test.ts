import { expect, test } from 'vitest'
import { align, extentOf, runs, stepsOf } from './lines'

test('samples go to their steps, and where there are none is a gap', () => {
  const times = stepsOf(1000, 6000, 1000)
  expect(times).toEqual([1000, 2000, 3000, 4000, 5000, 6000])
  const line = align(
    [
      [1, '1'],
      [2, '2.5'],
      [4, 'NaN'],
      [5.2, '+Inf'],
      [6, '-3'],
      [9, '1'],
    ],
    times,
    1000,
  )
  expect(line).toEqual([1, 2.5, null, NaN, Infinity, -3])
  expect(runs(line)).toEqual([
    [0, 1],
    [5, 5],
  ])
  expect(extentOf([line])).toEqual([-3, 2.5])
  expect(extentOf([[null, NaN]])).toBeUndefined()
  expect(align(undefined, times, 1000)).toEqual([null, null, null, null, null, null])
})

test('a range has a step at its start, whatever its length', () => {
  expect(stepsOf(5000, 5000, 1000)).toEqual([5000])
  expect(stepsOf(0, 2500, 1000)).toEqual([0, 1000, 2000])
  expect(stepsOf(0, 0.3 * 3, 0.3)).toHaveLength(4)
  expect(stepsOf(0, 1e12, 1)).toHaveLength(11001)
})
