import { drawable, type Line } from './lines'

/** Layer is one line of a stack: it fills the space from base to top. */
export interface Layer {
  base: Line
  top: Line
}

/**
 * stack puts lines on top of each other, the first at the bottom. Lines that are never above zero form a second stack below it.
 * Where a line has a gap, the next ones sink into its place.
 */
export function stack(lines: Line[]): Layer[] {
  const up: number[] = []
  const down: number[] = []
  return lines.map((line) => {
    const sums = line.some((v) => drawable(v) && v > 0) ? up : down
    const base: Line = new Array(line.length).fill(null)
    const top: Line = new Array(line.length).fill(null)
    line.forEach((v, i) => {
      if (!drawable(v)) return
      base[i] = sums[i] ?? 0
      sums[i] = (sums[i] ?? 0) + v
      top[i] = sums[i]
    })
    return { base, top }
  })
}

/** shares divides each value by the sum of all values at its step that have the same sign. */
export function shares(lines: Line[]): Line[] {
  const up: number[] = []
  const down: number[] = []
  for (const line of lines) {
    line.forEach((v, i) => {
      if (!drawable(v)) return
      const sums = v < 0 ? down : up
      sums[i] = (sums[i] ?? 0) + Math.abs(v)
    })
  }
  return lines.map((line) => line.map((v, i) => (drawable(v) ? v / ((v < 0 ? down : up)[i] || 1) : null)))
}
