import { expect, test } from 'vitest'
import { utc } from '../app/settings'
import { rangeOf, shortTimeLabels, timeLabels } from './axes'

test('times have 24 hours, and the date where it changes', () => {
  utc.set(true)
  const t = Date.UTC(2026, 11, 31, 22)
  expect(timeLabels([t, t + 3600e3, t + 7200e3, t + 10800e3], 3600e3)).toEqual(['22:00\n2026-12-31', '23:00', '00:00\n2027-01-01', '01:00'])
  expect(timeLabels([t, t + 15e3], 15e3)).toEqual(['22:00:00\n2026-12-31', '22:00:15'])
  expect(timeLabels([t, t + 500], 500)).toEqual(['22:00:00.000\n2026-12-31', '22:00:00.500'])
  expect(timeLabels([t, t + 86400e3], 86400e3)).toEqual(['12-31\n2026', '01-01\n2027'])
  expect(shortTimeLabels([t, t + 3600e3, t + 7200e3], 3600e3)).toEqual(['22:00', '23:00', '01-01'])
  utc.set(false)
})

test('the axis has the lines, a near zero, and the thresholds', () => {
  expect(rangeOf([1, 2], [])).toEqual([0, 2.1])
  expect(rangeOf([100, 102], [])).toEqual([99.9, 102.1])
  expect(rangeOf([100, 102], [120])).toEqual([99, 121])
  expect(rangeOf([1, 1], [])).toEqual([0, 1.05])
  expect(rangeOf([-4, -1], [])).toEqual([-4.2, 0])
  expect(rangeOf([0, 0], [])).toEqual([-1, 1])
  expect(rangeOf(undefined, [5])).toEqual([0, 5.25])
  // A threshold that would flatten the lines is named at the edge instead.
  expect(rangeOf([1, 2], [1e9])).toEqual([0, 2.1])
})
