import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { giveUp } from './asked'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

function after(seconds: number, first: boolean, begins?: number): boolean {
  const control = new AbortController()
  const late = giveUp(control, first)
  if (begins) setTimeout(late.begun, begins * 1000)
  vi.advanceTimersByTime(seconds * 1000)
  late.over()
  vi.advanceTimersByTime(1_000_000)
  return control.signal.aborted
}

test('a node that says nothing is given up, a long answer is not', () => {
  expect(after(14, false)).toBe(false)
  expect(after(16, false)).toBe(true)
  expect(after(40, false, 10)).toBe(false)
  expect(after(80, false, 10)).toBe(true)
  expect(after(40, true), 'nothing stands in for the first answer').toBe(false)
  expect(after(61, true)).toBe(true)
})
