import { expect, test } from 'vitest'
import { showBytesOf } from './bytes'

test('a part of a size has its own unit only if it differs', () => {
  expect(showBytesOf(214 * 2 ** 30, 252 * 2 ** 30)).toBe('214 of 252 GiB')
  expect(showBytesOf(214 * 2 ** 20, 252 * 2 ** 30)).toBe('214 MiB of 252 GiB')
})
