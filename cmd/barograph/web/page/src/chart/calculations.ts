import type { Line } from './lines'

interface Calculation {
  title: string
  /** Grafana's name, if it differs from the title. Dashboards use it to refer to the result. */
  name?: string
  /** numbers are the values of the line without gaps and NaN. There is at least one. */
  of(numbers: number[], line: Line): number | null | undefined
}

const sum = (numbers: number[]) => numbers.reduce((a, b) => a + b)
const min = (numbers: number[]) => numbers.reduce((a, b) => Math.min(a, b))
const max = (numbers: number[]) => numbers.reduce((a, b) => Math.max(a, b))
const mean = (numbers: number[]) => sum(numbers) / numbers.length
const diff = (numbers: number[]) => (numbers.at(-1) ?? 0) - (numbers[0] ?? 0)
const changes = (numbers: number[]) => numbers.slice(1).map((v, i) => [numbers[i] ?? v, v] as const)
const variance = (numbers: number[], centre = mean(numbers)) => mean(numbers.map((v) => (v - centre) ** 2))

function quantile(numbers: number[], q: number): number {
  const place = (numbers.length - 1) * q
  const [low = 0, high = low] = numbers.toSorted((a, b) => a - b).slice(Math.floor(place))
  return low === high || place % 1 === 0 ? low : low + (high - low) * (place % 1)
}

// The keys are Grafana's IDs. A gap is no sample, so first and last skip gaps too, and only differ in keeping NaN.
const calculations = new Map<string, Calculation>([
  ['lastNotNull', { title: 'Last', name: 'Last *', of: (numbers) => numbers.at(-1) }],
  ['last', { title: 'Last', of: (_, line) => line.findLast((v) => v !== null) }],
  ['firstNotNull', { title: 'First', name: 'First *', of: (numbers) => numbers[0] }],
  ['first', { title: 'First', of: (_, line) => line.find((v) => v !== null) }],
  ['min', { title: 'Min', of: min }],
  ['max', { title: 'Max', of: max }],
  ['mean', { title: 'Mean', of: mean }],
  ['median', { title: 'Median', of: (numbers) => quantile(numbers, 0.5) }],
  ['sum', { title: 'Total', of: sum }],
  ['count', { title: 'Count', of: (numbers) => numbers.length }],
  ['range', { title: 'Range', of: (numbers) => max(numbers) - min(numbers) }],
  ['diff', { title: 'Difference', of: diff }],
  ['diffperc', { title: 'Difference percent', of: (numbers) => (diff(numbers) / (numbers[0] ?? 0)) * 100 }],
  ['delta', { title: 'Delta', of: (numbers) => changes(numbers).reduce((total, [a, b]) => total + (b < a ? b : b - a), 0) }],
  ['distinctCount', { title: 'Distinct count', name: 'Distinct Count', of: (numbers) => new Set(numbers).size }],
  ['changeCount', { title: 'Changes', name: 'Change Count', of: (numbers) => changes(numbers).filter(([a, b]) => a !== b).length }],
  ['variance', { title: 'Variance', of: (numbers) => variance(numbers) }],
  ['stdDev', { title: 'StdDev', of: (numbers) => Math.sqrt(variance(numbers)) }],
  ...Array.from({ length: 99 }, (_, i): [string, Calculation] => {
    const ordinal = (Math.floor(i / 10) !== 1 && ['st', 'nd', 'rd'][i % 10]) || 'th'
    return [`p${i + 1}`, { title: `p${i + 1}`, name: `${i + 1}${ordinal} %`, of: (numbers) => quantile(numbers, (i + 1) / 100) }]
  }),
])

/** titleOf returns the heading of a calculation, if it is known. */
export function titleOf(id: string): string | undefined {
  return calculations.get(id)?.title
}

/** nameOf returns what Grafana calls a calculation. */
export const nameOf = (id: string): string => calculations.get(id)?.name ?? titleOf(id) ?? id

/** unitOf returns the unit of a calculation's result, given that of the values. */
export const unitOf = (id: string, unit?: string): string | undefined =>
  /count$/i.test(id) ? 'short' : id === 'diffperc' ? 'percent' : unit

/** calculate reduces a line to one value. There is none for an unknown calculation, or a line without numbers. */
export function calculate(id: string, line: Line): number | undefined {
  const numbers = line.filter((v): v is number => v !== null && !Number.isNaN(v))
  return (numbers.length ? calculations.get(id)?.of(numbers, line) : undefined) ?? undefined
}
