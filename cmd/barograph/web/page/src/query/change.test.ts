import { expect, test } from 'vitest'
import { changed } from './change'

test('a change goes where the node says, in bytes', () => {
  expect(changed('sum(upp)', { title: 'up', begin: 4, end: 7, text: 'up' })).toBe('sum(up)')
  expect(changed('{a="é😀"} / upp', { title: 'up', begin: 15, end: 18, text: 'up' })).toBe('{a="é😀"} / up')
  expect(changed('a/b', { title: '', begin: 2, end: 2, text: ' on (x) ' })).toBe('a/ on (x) b')
})

test('several changes are made at once', () => {
  const up = (begin: number, end: number) => ({ title: 'up', begin, end, text: 'up' })
  expect(changed('upp / upp', up(0, 3), up(6, 9))).toBe('up / up')
  expect(changed('upp / upp', up(0, 9), up(6, 9))).toBe('upp / up')
})
