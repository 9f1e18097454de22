import { expect, test } from 'vitest'
import { assign } from './rows'

test('things keep their rows, and new ones take those that are free', () => {
  const first = assign(new Map(), ['a', 'b', 'c'])
  expect([...first]).toEqual([['a', 0], ['b', 1], ['c', 2]])
  expect([...assign(first, ['x', 'b', 'y', 'z'])]).toEqual([['x', 0], ['b', 1], ['y', 2], ['z', 3]])
  expect([...assign(first, ['x', 'y'], 'a')], 'the row of a has the focus').toEqual([['x', 1], ['y', 2]])
  expect([...assign(first, ['x', 'y', 'z'], 'a')]).toEqual([['x', 1], ['y', 2], ['z', 3]])
})
