import { expect, test } from 'vitest'
import { readMoment, readPeriod, writeRange } from './times'

const now = Date.parse('2026-03-31T10:20:30Z')

test.each([
  ['now-90m', false, '2026-03-31T08:50:30Z'],
  ['now 1h', false, '2026-03-31T11:20:30Z'], // A plus sign in a URL is a space.
  ['now-1d/d', false, '2026-03-30T00:00:00Z'],
  ['now-1d/d', true, '2026-03-30T23:59:59.999Z'],
  ['now/w', false, '2026-03-30T00:00:00Z'],
  ['now-1M', false, '2026-02-28T10:20:30Z'],
  ['now/y', true, '2026-12-31T23:59:59.999Z'],
  ['1774952430000', false, '2026-03-31T10:20:30Z'],
  ['1774952430', false, '2026-03-31T10:20:30Z'],
  ['20260102T030405', false, '2026-01-02T03:04:05Z'],
  ['2026-01-02T03:04:05.678Z', false, '2026-01-02T03:04:05.678Z'],
  ['2026-01-02T03:04:05 02:00', false, '2026-01-02T01:04:05Z'],
  ['2026-01-02 03:04', false, '2026-01-02T03:04:00Z'],
])('%s', (text, end, want) => expect(readMoment(text, now, { end, utc: true })).toBe(Date.parse(want)))

test('days begin in the local time zone', () => expect(readMoment('now/d', now)).toBe(new Date(now).setHours(0, 0, 0, 0)))

test.each(['', 'yesterday', 'now-1x', 'now+1h', '9'.repeat(30), 'now-999999999y'])('a range cannot begin at %s', (from) => {
  expect(readPeriod(from, 'now', now, true)).toBeUndefined()
})

test('writeRange', () => {
  expect(writeRange({ range: 5400e3 })).toEqual({ from: 'now-90m', to: 'now' })
  expect(writeRange({ range: 1000, end: now })).toEqual({ from: String(now - 1000), to: String(now) })
})
