import { expect, test } from 'vitest'
import { stack } from './stack'

test('lines stand on each other and sink into gaps', () => {
  const [a, b, c] = stack([
    [1, 2, null],
    [10, null, 30],
    [100, 100, 100],
  ])
  expect(a).toEqual({ base: [0, 0, null], top: [1, 2, null] })
  expect(b).toEqual({ base: [1, null, 0], top: [11, null, 30] })
  expect(c).toEqual({ base: [11, 2, 30], top: [111, 102, 130] })
})

test('what is below zero hangs from it', () => {
  const [sent, received, more] = stack([
    [5, 5],
    [-3, 0],
    [-1, -1],
  ])
  expect(sent?.top).toEqual([5, 5])
  expect(received).toEqual({ base: [0, 0], top: [-3, 0] })
  expect(more?.top).toEqual([-4, -1])
})
