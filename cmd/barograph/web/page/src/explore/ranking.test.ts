import { expect, test } from 'vitest'
import { compare, dayOf, difference, grown, isDay, narrowed } from './ranking'

const ranking = (counts: Record<string, number>) => Object.entries(counts).map(([name, value]) => ({ name, value }))
const changes = (now: Record<string, number>, before: Record<string, number>, limit: number) =>
  grown(compare(ranking(now), ranking(before), limit)).map((r) => `${r.name} ${difference(r)}`)

test('two days are compared by name', () => {
  expect(changes({ a: 9, b: 5 }, { a: 8, c: 7 }, 10)).toEqual(['c -7', 'b 5', 'a 1'])
})

test('a line that is missing from a full ranking does not count as new or gone', () => {
  expect(changes({ grew: 710, same: 700 }, { grew: 705, other: 700 }, 2)).toEqual(['grew 5', 'same 0', 'other 0'])
  expect(changes({ rose: 30, same: 10 }, { fell: 25, same: 10 }, 2)).toEqual(['rose 20', 'fell -15', 'same 0'])
})

test('a day must exist', () => {
  expect(['2026-11-30', '2026-11-31', '2026-13-45', '2026-11', ''].filter(isDay)).toEqual(['2026-11-30'])
})

test('a selector is narrowed', () => {
  expect(narrowed('', '__name__', 'up')).toBe('up')
  expect(narrowed('', '__name__', 'http.requests')).toBe('{"http.requests"}')
  expect(narrowed(' ', 'job', 'a "b"')).toBe('{job="a \\"b\\""}')
  expect(narrowed('up', 'job', 'a')).toBe('up{job="a"}')
  expect(narrowed('up{job="a"}', 'pod', '', false)).toBe('up{job="a", pod!=""}')
  expect(narrowed('up{job="a",}', 'http.status', '2')).toBe('up{job="a","http.status"="2"}')
  expect(narrowed('{}', 'job', 'a')).toBe('{job="a"}')
})

test('days are those of UTC', () => {
  expect(dayOf(Date.UTC(2026, 11, 1, 0, 30))).toBe('2026-12-01')
  expect(dayOf(Date.UTC(2026, 11, 1, 0, 30), -1)).toBe('2026-11-30')
})
