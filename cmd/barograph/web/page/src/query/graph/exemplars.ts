import type { Exemplar } from '../answer'
import { numberOf } from '../../chart/lines'
import type { Dot } from '../../chart/sheet'

// The graph is cut into so many fields, each of which shows one exemplar at most.
const columns = 120
const rows = 24

/** dotsOf are exemplars by time. Where they would cover each other, the one with the highest value stays: slow requests are looked for. */
export function dotsOf(exemplars: Exemplar[], start: number, end: number): Dot[] {
  const all: Dot[] = []
  for (const e of exemplars) {
    for (const x of e.exemplars) {
      const [time, value] = [x.timestamp * 1000, numberOf(String(x.value))]
      if (time >= start && time <= end && Number.isFinite(value)) all.push({ time, value, labels: x.labels, series: e.seriesLabels })
    }
  }
  all.sort((a, b) => b.value - a.value)
  const [high, low] = [all[0]?.value ?? 0, all.at(-1)?.value ?? 0]
  const taken = new Set<number>()
  return all
    .filter((d) => {
      const field = Math.floor(((d.time - start) / (end - start + 1)) * columns) * (rows + 1) + Math.floor(((d.value - low) / (high - low || 1)) * rows)
      return !taken.has(field) && taken.add(field)
    })
    .sort((a, b) => a.time - b.time)
}

/** hasDot is whether an answer still has an exemplar. */
export function hasDot(exemplars: Exemplar[], dot: Dot): boolean {
  return exemplars.some((e) => e.exemplars.some((x) => x.timestamp * 1000 === dot.time && numberOf(String(x.value)) === dot.value))
}
