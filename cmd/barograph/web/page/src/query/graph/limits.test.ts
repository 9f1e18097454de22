import { expect, test } from 'vitest'
import { partnerOf, stretchesOf } from './limits'

test('a line is beyond its threshold from where they cross', () => {
  expect(stretchesOf([0, 10, 10, 0], '>', 5)).toEqual([[0.5, 5, 1, 10], [1, 10, 2, 10], [2, 10, 2.5, 5]])
  expect(stretchesOf([0, 10], '<', 5)).toEqual([[0, 0, 0.5, 5]])
  // The threshold is a line as well, and has a gap.
  expect(stretchesOf([4, 4, 4, 4], '>=', [8, 0, 0, null])).toEqual([[0.5, 4, 1, 4], [1, 4, 2, 4]])
})

test('steps at which another condition fails are not marked', () => {
  expect(stretchesOf([9, 9, 9, 8], '>', 5, [null, 1, 1, null])).toEqual([[1, 9, 2, 9]])
})

test('single points are marked, too', () => {
  expect(stretchesOf([null, 9, null, 9], '>', 5)).toEqual([[1, 9, 1, 9], [3, 9, 3, 9]])
  expect(stretchesOf([1, 0, 1, 0, 0], '==', 0)).toEqual([[1, 0, 1, 0], [3, 0, 4, 0]])
  expect(stretchesOf([5, 5], '>', 5)).toEqual([])
})

test('a series is compared with the one of its labels', () => {
  const of = (...all: Record<string, string>[]) => all.map((m) => Object.entries(m))
  const a = { __name__: 'used', instance: 'a', job: 'x' }
  expect(partnerOf(a, of({ instance: 'b' }, { __name__: 'size', instance: 'a' }))).toBe(1)
  expect(partnerOf(a, of({}))).toBe(0)
  expect(partnerOf(a, of({ instance: 'b' }))).toBeUndefined()
  expect(partnerOf(a, of({ instance: 'a', disk: '1' }, { instance: 'a', disk: '2' }))).toBeUndefined()
})
