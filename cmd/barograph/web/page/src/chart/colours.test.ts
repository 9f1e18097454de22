import { expect, test } from 'vitest'
import { paint, paintByName, palette } from './colours'

test('a large stack has a colour for each of its series', () => {
  const keys = Array.from({ length: 24 }, (_, i) => `series ${i}`)
  expect(new Set(paint(keys, new Map())).size).toBe(24)
  // Few series have the colours that are farthest apart.
  expect(Math.max(...paint(keys.slice(0, 8), new Map()))).toBe(7)
})

test('a colour stays with its series', () => {
  const kept = new Map<string, number>()
  const keys = Array.from({ length: 8 }, (_, i) => `series ${i}`)
  const first = paint(keys, kept)
  expect(new Set(first).size).toBe(8)
  expect(paint(keys.slice(3), kept)).toEqual(first.slice(3))
  expect(paint([...keys].reverse(), kept)).toEqual([...first].reverse())
  // Another day, and alone, it is the one that the name leads to.
  expect(paint(keys.slice(0, 1), new Map())).toEqual(paint(keys.slice(0, 1), new Map()))
  // Many share them evenly.
  const many = paint(
    Array.from({ length: 10 * palette.length }, (_, i) => `other ${i}`),
    new Map(),
  )
  for (let c = 0; c < palette.length; c++) expect(many.filter((x) => x === c)).toHaveLength(10)
})

type Rgb = [number, number, number]
const linear = (hex: string) =>
  [1, 3, 5].map((i) => parseInt(hex.slice(i, i + 2), 16) / 255).map((c) => (c <= 0.04045 ? c / 12.92 : ((c + 0.055) / 1.055) ** 2.4)) as Rgb
const times = (m: number[][], v: number[]) => m.map((row) => row.reduce((sum, x, i) => sum + x * (v[i] ?? NaN), 0))

// How people see who lack cones for red, green or blue (Machado, Oliveira and Fernandes, 2009).
const eyes: Record<string, number[][]> = {
  all: [
    [1, 0, 0],
    [0, 1, 0],
    [0, 0, 1],
  ],
  noRed: [
    [0.152286, 1.052583, -0.204868],
    [0.114503, 0.786281, 0.099216],
    [-0.003882, -0.048116, 1.051998],
  ],
  noGreen: [
    [0.367322, 0.860646, -0.227968],
    [0.280085, 0.672501, 0.047413],
    [-0.01182, 0.04294, 0.968881],
  ],
  noBlue: [
    [1.255528, -0.076749, -0.178779],
    [-0.078411, 0.930809, 0.147602],
    [0.004733, 0.691367, 0.3039],
  ],
}

/** oklab is a space in which a distance is how different two colours look. */
function oklab(rgb: number[]): number[] {
  const cones = times(
    [
      [0.4122214708, 0.5363325363, 0.0514459929],
      [0.2119034982, 0.6806995451, 0.1073969566],
      [0.0883024619, 0.2817188376, 0.6299787005],
    ],
    rgb,
  )
  return times(
    [
      [0.2104542553, 0.793617785, -0.0040720468],
      [1.9779984951, -2.428592205, 0.4505937099],
      [0.0259040371, 0.7827717662, -0.808675766],
    ],
    cones.map(Math.cbrt),
  )
}

test('colours can be told apart by all eyes, and from their background', () => {
  const light = (c: Rgb) => 0.2126 * c[0] + 0.7152 * c[1] + 0.0722 * c[2] + 0.05
  // Thresholds are dashed as well.
  for (const [theme, back, bad] of [
    [0, '#ffffff', '#b9261c'],
    [1, '#161b23', '#ff9088'],
  ] as const) {
    const colours = [bad, ...palette.map((p) => p[theme])]
    colours.forEach((a, i) => {
      const [x, y] = [light(linear(a)), light(linear(back))]
      expect(Math.max(x, y) / Math.min(x, y), a).toBeGreaterThan(2.7)
      const few = i <= 8
      for (const b of colours.slice(0, i)) {
        for (const [eye, m] of Object.entries(eyes)) {
          const [p, q] = [a, b].map((c) => oklab(times(m, linear(c)).map((v) => Math.min(1, Math.max(0, v)))))
          expect(Math.hypot(...(p ?? []).map((v, k) => v - (q?.[k] ?? NaN))), `${a} and ${b}, ${eye}`).toBeGreaterThan(
            (few ? { all: 0.15, noBlue: 0.035 } : { all: 0.1, noBlue: 0.01 })[eye] ?? (few ? 0.06 : 0.04),
          )
        }
      }
    })
  }
})

test('a name keeps its colour between graphs, and the series of a graph stay apart', () => {
  const kept = new Map<string, number>()
  expect(paintByName(['a', 'b'], kept)).toEqual([0, 1])
  expect(paintByName(['b'], kept)).toEqual([1])
  expect(paintByName(['c', 'b'], kept)).toEqual([0, 1])
  expect(paintByName(['a', 'b', 'c'], kept)).toEqual([0, 1, 2])
})
