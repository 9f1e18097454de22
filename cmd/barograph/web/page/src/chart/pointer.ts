import type { Line } from './lines'

/** Found is the value of a line at a step. */
export interface Found {
  line: number
  value: number
}

/** Window is a part of a sorted list, with how many there are before and after it. */
export interface Window<T> {
  shown: T[]
  before: number
  after: number
}

/** valuesAt are the values of all lines at a step, the highest first. */
export function valuesAt(lines: Line[], step: number): Found[] {
  const all: Found[] = []
  lines.forEach((line, i) => {
    const value = line[step]
    if (value !== null && value !== undefined) all.push({ line: i, value })
  })
  // NaN comes last: it is neither more nor less than others.
  return all.sort(
    (a, b) =>
      (Number.isNaN(a.value) ? 1 : 0) - (Number.isNaN(b.value) ? 1 : 0) || (a.value === b.value ? a.line - b.line : b.value - a.value) || 0,
  )
}

/** around cuts so many out of a list that the one at an index is in their middle, as far as the list goes. */
export function around<T>(list: T[], index: number, most: number): Window<T> {
  const before = Math.max(0, Math.min(index - Math.floor(most / 2), list.length - most))
  const shown = list.slice(before, before + most)
  return { shown, before, after: list.length - before - shown.length }
}

/** nearestOf returns the line that is closest to a height. edges returns the heights between which a line lies: in a stack they differ. */
export function nearestOf(found: Found[], top: number, edges: (line: number) => [number, number]): number | undefined {
  let nearest: number | undefined
  let least = Infinity
  for (const { line, value } of found) {
    if (!Number.isFinite(value)) continue
    const [a, b] = edges(line)
    const far = Math.max(0, Math.min(a, b) - top, top - Math.max(a, b))
    if (far < least) [nearest, least] = [line, far]
  }
  return nearest
}
