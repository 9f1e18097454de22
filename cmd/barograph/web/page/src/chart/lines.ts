/** Line has a value for each step, and null where there is no sample. NaN and infinities are samples that cannot be drawn. */
export type Line = (number | null)[]

/** Samples are the values of a series as the API returns them, with times in seconds. */
export type Samples = [number, string][]

// The server answers with at most 11,000 steps.
const maxSteps = 11000

/** stepsOf returns the times that a range query has values for, in milliseconds. */
export function stepsOf(start: number, end: number, step: number): number[] {
  const count = Math.min(Math.floor((end - start) / step + 1e-6) + 1, maxSteps + 1)
  return Array.from({ length: Math.max(count, 1) }, (_, i) => start + i * step)
}

/** numberOf reads a value as Prometheus writes it. */
export function numberOf(text: string): number {
  return text === '+Inf' ? Infinity : text === '-Inf' ? -Infinity : Number(text)
}

/** align puts samples on the steps. A sample that lies between two steps goes to the nearer one. */
export function align(samples: Samples | undefined, times: number[], step: number): Line {
  const line: Line = new Array(times.length).fill(null)
  const start = times[0] ?? 0
  for (const [t, text] of samples ?? []) {
    const i = Math.round((t * 1000 - start) / step)
    if (i >= 0 && i < line.length) line[i] = numberOf(text)
  }
  return line
}

/** drawable reports whether a value has a place on a graph. */
export function drawable(v: number | null | undefined): v is number {
  return v !== null && v !== undefined && Number.isFinite(v)
}

/** runs returns the first and last step of each part of a line without gaps. For an isolated point, the two are the same. */
export function runs(line: Line): [number, number][] {
  const all: [number, number][] = []
  let from = -1
  for (let i = 0; i <= line.length; i++) {
    if (drawable(line[i])) {
      if (from < 0) from = i
    } else if (from >= 0) {
      all.push([from, i - 1])
      from = -1
    }
  }
  return all
}

/** bridge fills the gaps between values that are at most so many steps apart with a straight line. */
export function bridge(line: Line, steps: number): Line {
  const filled = [...line]
  let before: number | undefined
  for (const [from, to] of runs(line)) {
    if (before !== undefined && from - before <= steps) {
      const [a, b] = [line[before] ?? 0, line[from] ?? 0]
      for (let i = before + 1; i < from; i++) filled[i] = a + ((b - a) * (i - before)) / (from - before)
    }
    before = to
  }
  return filled
}

/** integral reports whether all values that can be drawn are integers. */
export function integral(lines: Line[]): boolean {
  return lines.every((line) => line.every((v) => !drawable(v) || Number.isInteger(v)))
}

/** extentOf returns the lowest and highest value that can be drawn, if there is any. */
export function extentOf(lines: Line[]): [number, number] | undefined {
  let low = Infinity
  let high = -Infinity
  for (const line of lines) {
    for (const v of line) {
      if (!drawable(v)) continue
      if (v < low) low = v
      if (v > high) high = v
    }
  }
  return low <= high ? [low, high] : undefined
}
