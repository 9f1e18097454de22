import { expect, test } from 'vitest'
import { utc } from './settings'
import { ago, readSpan, readTime, showSpan, showTime } from './time'

test('durations read as they are written', () => {
  for (const [ms, text] of [[0, '0s'], [1500, '1s500ms'], [90 * 60e3, '1h30m'], [10 * 86400e3, '10d'], [14 * 86400e3, '2w'], [86400e3 + 1000, '1d1s']] as const) {
    expect(showSpan(ms)).toBe(text)
    expect(readSpan(text)).toBe(ms)
  }
  expect(showSpan(3 * 86400e3 + 7200e3 + 5e3, 2)).toBe('3d2h')
  for (const wrong of ['', 'h', '1', '1m1h', '1.5h', '-1h']) expect(readSpan(wrong)).toBeUndefined()
  expect(ago(1000, 64000)).toBe('1m3s ago')
})

test('times read as they are written', () => {
  for (const there of [true, false]) {
    utc.set(there)
    const ms = Date.UTC(2026, 10, 22, 21, 4, 5)
    expect(readTime(showTime(ms))).toBe(ms)
  }
  expect(readTime('2026-11-22T21:04:05.000Z')).toBe(Date.UTC(2026, 10, 22, 21, 4, 5))
  expect(readTime('2026-11-22', true)).toBe(Date.UTC(2026, 10, 22))
  for (const wrong of ['', '2026-13-01', '2026-11-22 25:00', 'now']) expect(readTime(wrong)).toBeUndefined()
})
