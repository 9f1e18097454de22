import { expect, test } from 'vitest'
import { bars, digest, firingSpans, nearest, type Period, ticks } from './history'

const period = (state: Period['state'], start: number, end: number): Period => ({ state, start, end, value: '1' })

test('a summary counts overlapping alerts once, and pending periods only if they did not fire', () => {
  const d = digest({
    alerts: [
      {
        labels: { alertname: 'A', job: 'x', disk: 'a' },
        periods: [period('pending', 0, 10), period('firing', 10, 30), period('pending', 90, 95)],
      },
      { labels: { alertname: 'A', job: 'x', disk: 'b' }, periods: [period('firing', 20, 70)] },
    ],
  })
  expect(d).toMatchObject({ common: [['job', 'x']], fired: 2, firing: 60, longest: 50, median: 35 })
  expect(d.lanes.map((l) => l.labels.join())).toEqual(['disk,b', 'disk,a'])
  expect(d.episodes.map((e) => [e.state, e.active, e.period.start])).toEqual([
    ['firing', 20, 20],
    ['firing', 0, 10],
    ['pending', 90, 90],
  ])
  expect(digest({ alerts: [] })).toMatchObject({ fired: 0, firing: 0, longest: 0, median: 0 })
})

test('short periods stay visible, and those that touch are joined', () => {
  const spans = [period('firing', 0, 1), period('firing', 5, 1000), period('firing', 10000, 10000)]
  expect(bars(spans, { start: 0, end: 10000 }, 0, 1)).toBe('M0.0 0H100.0v1H0.0zM998.0 0H1000.0v1H998.0z')
})

test('ticks stay at midnight when the clocks change', () => {
  const day = 86400
  const offset = (t: number) => (t < 1.5 * day ? 3600 : 7200)
  expect(ticks({ start: 0, end: 3 * day }, 3, offset)).toEqual([day - 3600, 2 * day - 7200, 3 * day - 7200])
  expect(ticks({ start: 5, end: 5 }, 6, () => 0)).toEqual([5])
})

test('the pointer finds the closest period', () => {
  const spans = [period('firing', 0, 10), period('firing', 50, 51)]
  expect([5, 29, 31].map((t) => nearest(spans, t)?.start)).toEqual([0, 0, 50])
})

test('firing periods of all alerts are merged, and pending ones are left out', () => {
  const period = (start: number, end: number, state: 'firing' | 'pending' = 'firing') => ({ start, end, state, value: '1' })
  const alerts = [
    { labels: {}, periods: [period(0, 10, 'pending'), period(10, 50), period(90, 95)] },
    { labels: {}, periods: [period(20, 30), period(52, 60)] },
  ]
  expect(firingSpans({ alerts }, 5)).toEqual([
    { start: 10, end: 60 },
    { start: 90, end: 95 },
  ])
})
