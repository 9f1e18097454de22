/**
 * palette has the colours of series, for the light and the dark theme. They stay apart from each other and from the red of thresholds, also
 * for colour-blind eyes, which colours.test.ts checks. Most graphs have few series, so the first eight are the farthest apart.
 */
export const palette: [light: string, dark: string][] = [
  ['#2e80f5', '#4a9bff'],
  ['#f0770c', '#f3b301'],
  ['#14ae8a', '#2de0b5'],
  ['#8a2bd7', '#a053f0'],
  ['#ed51bb', '#e8449a'],
  ['#037a45', '#43ab41'],
  ['#1b3eb0', '#b5d4ff'],
  ['#9c0070', '#c45d08'],
  ['#68ab07', '#bce52f'],
  ['#00a6f0', '#00fff3'],
  ['#fa6e7b', '#c73d52'],
  ['#c97ee7', '#f499fc'],
  ['#911033', '#f27909'],
  ['#6f3396', '#9634a5'],
  ['#0066bb', '#0859dd'],
  ['#cb1a77', '#bf0580'],
  ['#8867d7', '#d177d8'],
  ['#ec3107', '#fd0814'],
  ['#cc08ba', '#fc45ff'],
  ['#4948fa', '#20fb88'],
  ['#5a13ce', '#7b1afb'],
  ['#ff0c6a', '#f7fd52'],
  ['#d53fff', '#10d71d'],
  ['#1300ff', '#0d8703'],
]

/** colourOf returns a colour of the palette for CSS. The palette repeats. */
export function colourOf(i: number): string {
  return `light-dark(${palette[i % palette.length]?.join(', ')})`
}

// The number of series whose colours are remembered.
const maxKept = 5000

// Colours come into use in groups of this size, when all earlier ones are taken.
const group = 4

/**
 * paint gives each series a colour. A series keeps the one that kept remembers. A new series gets the one that its key hashes to, so
 * that it is the same tomorrow, or else the next of those that are used least.
 */
export function paint(keys: string[], kept: Map<string, number>): number[] {
  if (kept.size > maxKept) kept.clear()
  const used: number[] = palette.map(() => 0)
  const count = (colour: number | undefined) => {
    if (colour !== undefined) used[colour] = (used[colour] ?? 0) + 1
  }
  for (const key of keys) count(kept.get(key))
  return keys.map((key) => {
    let colour = kept.get(key)
    if (colour === undefined) {
      const least = Math.min(...used)
      const first = used.indexOf(least) - (used.indexOf(least) % group)
      let place = hash(key) % group
      while (used[first + place] !== least) place = (place + 1) % group
      colour = first + place
      count(colour)
      kept.set(key, colour)
    }
    return colour
  })
}

/**
 * paintByName gives a name the same colour in all graphs that share kept, unless another series of the graph already has that colour.
 * New names take the colours that the graph uses least, in order.
 */
export function paintByName(names: string[], kept: Map<string, number>): number[] {
  if (kept.size > maxKept) kept.clear()
  const used: number[] = palette.map(() => 0)
  const most = Math.ceil(names.length / palette.length)
  const take = (colour: number) => {
    used[colour] = (used[colour] ?? 0) + 1
    return colour
  }
  const known = names.map((name) => {
    const colour = kept.get(name)
    return colour !== undefined && (used[colour] ?? 0) < most ? take(colour) : undefined
  })
  return names.map((name, i) => {
    const colour = known[i] ?? take(used.indexOf(Math.min(...used)))
    if (!kept.has(name)) kept.set(name, colour)
    return colour
  })
}

function hash(text: string): number {
  let h = 0x811c9dc5
  for (let i = 0; i < text.length; i++) h = Math.imul(h ^ text.charCodeAt(i), 0x01000193)
  return (h ^ (h >>> 15)) >>> 0
}
