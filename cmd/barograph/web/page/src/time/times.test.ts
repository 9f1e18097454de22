import { expect, test } from 'vitest'
import { utc } from '../app/settings'
import { moved, rangeName, readMoment, readRange, shortTime, since, wider } from './times'

const now = Date.UTC(2026, 10, 22, 14, 0, 0)
const hour = 3600e3
utc.set(true)

test('times as people say them', () => {
  for (const [text, want] of [
    ['13:59', Date.UTC(2026, 10, 22, 13, 59)],
    ['21:30:05', Date.UTC(2026, 10, 21, 21, 30, 5)], // It is still to come today.
    ['2026-11-20 1:00', Date.UTC(2026, 10, 20, 1)],
    ['11-20 1:00', Date.UTC(2026, 10, 20, 1)],
    ['12-24 1:00', Date.UTC(2025, 11, 24, 1)],
    ['2h ago', now - 2 * hour],
    ['-1h30m', now - 1.5 * hour],
    ['1700000000', 1700000000e3],
  ] as const)
    expect(readMoment(text, now), text).toBe(want)
  for (const text of ['', 'noon', '25:00', '-', 'ago']) expect(readMoment(text, now), text).toBeUndefined()
})

test('short times are read as they are written', () => {
  for (const [ms, text] of [
    [now, '11-22 14:00'],
    [now + 5000, '11-22 14:00:05'],
    [Date.UTC(2025, 10, 22, 14), '2025-11-22 14:00'],
  ] as const) {
    expect(shortTime(ms, now)).toBe(text)
    expect(readMoment(text, now)).toBe(ms)
  }
})

test('ranges', () => {
  expect(readRange('1h', 'now', now)).toEqual({ range: hour })
  expect(readRange('1h', '', now)).toEqual({ range: hour })
  expect(readRange('1h', '12:00', now)).toEqual({ range: hour, end: now - 2 * hour })
  expect(readRange('11:00', '12:00', now)).toEqual({ range: hour, end: now - 2 * hour })
  expect(readRange('12:00', '', now)).toEqual({ range: 2 * hour, end: now })
  for (const [from, to] of [
    ['13:00', '12:00'],
    ['x', ''],
    ['1h', 'x'],
    ['0s', ''],
    ['999999y', ''],
  ] as const)
    expect(readRange(from, to, now)).toMatch(/^The /)
})

test('a range from 2h ago to now follows the clock', () => {
  expect(readRange('2h ago', 'now', now)).toEqual({ range: 2 * hour })
  expect(readRange('-2h', '', now)).toEqual({ range: 2 * hour })
  expect(readRange('2h ago', '1h ago', now)).toEqual({ range: hour, end: now - hour })
})

test('a date must exist', () => {
  for (const text of ['2026-11-31', '2026-02-29 10:00', '04-31 10:00', '2026-13-01']) {
    expect(readRange(text, 'now', now)).toBe(`There is no such date or time as ${text}.`)
    expect(readRange('1h', text, now)).toBe(`There is no such date or time as ${text}.`)
  }
  expect(readMoment('2024-02-29', now)).toBe(Date.UTC(2024, 1, 29))
  expect(readMoment('2025-12-31', now)).toBe(Date.UTC(2025, 11, 31))
})

test('back, forth, wider', () => {
  expect(moved({ range: hour }, -1, now)).toEqual({ range: hour, end: now - hour / 2 })
  expect(moved({ range: hour, end: now - hour / 2 }, 1, now)).toEqual({ range: hour, end: undefined })
  expect(wider({ range: hour }, true, now)).toEqual({ range: 3 * hour })
  expect(wider({ range: 2 * hour, end: now - 10 * hour }, false, now)).toEqual({ range: hour, end: now - 10.5 * hour })
})

test('since a moment', () => {
  expect(since(now - 10 * 60e3, now)).toEqual({ range: 15 * 60e3 })
  expect(since(now - 0.9 * hour, now)).toEqual({ range: 3 * hour })
})

test('names of ranges', () => {
  for (const [range, name] of [
    [{ range: hour }, 'Last hour'],
    [{ range: 1.5 * hour }, 'Last 90 minutes'],
    [{ range: 24 * hour }, 'Last 24 hours'],
    [{ range: 365 * 24 * hour }, 'Last 365 days'],
    [{ range: hour + 1000 }, 'Last 1h1s'],
    [{ range: hour, end: now }, '11-22 13:00 to 14:00'],
    [{ range: 24 * hour, end: now }, '11-21 14:00 to 11-22 14:00'],
  ] as const)
    expect(rangeName(range, now)).toBe(name)
})
