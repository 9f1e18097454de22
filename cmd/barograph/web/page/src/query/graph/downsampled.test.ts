import { expect, test } from 'vitest'
import { downsampled } from './downsampled'

const day = 86400

test('the shade ends with the last day that is due', () => {
  const tiers = [
    { resolutionSeconds: 300, seconds: 60 * day },
    { resolutionSeconds: 3600, seconds: 365 * day },
  ]
  const from = (start: number, retention = { rawSeconds: 30 * day, tiers }) =>
    downsampled(retention, start * day * 1000, 100.5 * day * 1000)
  expect(from(50)).toMatchObject({ end: 69 * day * 1000, label: 'Downsampled to 5m' })
  expect(from(10)?.label).toBe('Downsampled to 5m or coarser')
  expect(from(69)).toBeUndefined()
  expect(from(10, { rawSeconds: 30 * day, tiers: [] })).toBeUndefined()
})
