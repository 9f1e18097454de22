import { expect, test } from 'vitest'
import type { Dot } from '../../chart/sheet'
import { dotsOf, hasDot } from './exemplars'

test('of exemplars at one place the highest stays', () => {
  const exemplars = Array.from({ length: 5000 }, (_, i) => ({
    labels: { trace_id: String(i) },
    value: String(i % 1000),
    timestamp: i / 1000,
  }))
  const dots = dotsOf([{ seriesLabels: {}, exemplars }], 0, 4000)
  expect(dots.length).toBeLessThan(3000)
  expect(dots.some((d) => d.value === 999)).toBe(true)
  expect(dots.every((d, i) => i === 0 || d.time >= (dots[i - 1]?.time ?? NaN))).toBe(true)
  expect(hasDot([{ seriesLabels: {}, exemplars }], dots[0] as Dot)).toBe(true)
  expect(hasDot([{ seriesLabels: {}, exemplars: exemplars.slice(4500) }], dots[0] as Dot)).toBe(false)
})
