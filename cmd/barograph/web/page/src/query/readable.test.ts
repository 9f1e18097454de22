import { expect, test } from 'vitest'
import { utc } from '../app/settings'
import { readable, wordsOf } from './readable'

test('values in the unit of their metric', () => {
  utc.set(true)
  const cases: [string, string, string][] = [
    ['8123456789', 'node_memory_MemAvailable_bytes', '7.566 GiB'],
    ['-2048', 'free_bytes', '-2 KiB'],
    ['100', 'free_bytes', ''],
    ['1795381445', 'process_start_time_seconds', '2026-11-22 21:04:05, 1h ago'],
    ['93784', 'uptime_seconds', '1d2h'],
    ['0.25', 'latency_seconds', ''],
    ['1234567', '', '1.235M'],
    ['42', 'up', ''],
    ['NaN', 'x_bytes', ''],
    ['+Inf', 'x_bytes', ''],
  ]
  for (const [value, metric, want] of cases) expect(readable(value, metric, 1795385045e3), value + metric).toBe(want)
})

test('native histograms in words', () => {
  expect(wordsOf({ count: '0', sum: '0' })).toBe('no observations')
  expect(wordsOf({ count: '200', sum: '50', buckets: [[0, '0.5', '2', '1'], [0, '0.1', '0.2', '120'], [0, '0.2', '0.5', '79']] })).toBe(
    '200 observations, 0.25 on average, half up to 0.2, 99% up to 0.5, all up to 2',
  )
})
