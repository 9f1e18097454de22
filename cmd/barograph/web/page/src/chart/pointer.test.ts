import { expect, test } from 'vitest'
import { chosen, everything, isolate, toggle } from './choice'
import { around, nearestOf, valuesAt } from './pointer'

test('values under the pointer are sorted and bounded', () => {
  const found = valuesAt([[1], [null], [NaN], [7], [Infinity], [7]], 0)
  expect(found.map((f) => f.line)).toEqual([4, 3, 5, 0, 2])
  const edges = (line: number): [number, number] => (line === 0 ? [9, 9] : [3, 3])
  expect(nearestOf(found, 2, edges)).toBe(3)
  expect(nearestOf(found, 8, edges)).toBe(0)
  const list = Array.from({ length: 500 }, (_, i) => i)
  expect(around(list, 250, 10)).toEqual({ shown: list.slice(245, 255), before: 245, after: 245 })
  expect(around(list, 499, 10)).toEqual({ shown: list.slice(490), before: 490, after: 0 })
  expect(around([1, 2], 1, 10)).toEqual({ shown: [1, 2], before: 0, after: 0 })
})

test('the legend isolates and hides', () => {
  const seen = (c: typeof everything) => ['a', 'b', 'c'].filter((k) => chosen(c, k)).join('')
  expect(seen(everything)).toBe('abc')
  expect(seen(toggle(everything, 'b'))).toBe('ac')
  expect(seen(toggle(toggle(everything, 'b'), 'b'))).toBe('abc')
  expect(seen(isolate(toggle(everything, 'b'), 'b'))).toBe('b')
  expect(seen(toggle(isolate(everything, 'b'), 'c'))).toBe('bc')
  expect(seen(isolate(isolate(everything, 'b'), 'b'))).toBe('abc')
})
