import { nameOf } from '../query/answer'

/** Metadata is what the node knows of a metric, as /api/v1/metadata has it. */
export interface Metadata {
  type: string
  help: string
  unit: string
}

/** Metric is one that people look for. The series of a classic histogram or summary, which have several names, are one. */
export interface Metric extends Metadata {
  name: string
  /** All names of its series. */
  names: string[]
  series?: number
  /** Names and help in small letters. */
  text: string
  helpText: string
}

const parts = ['_bucket', '_sum', '_count']

/** metricsOf puts together what is known of each name. Exporters that speak OpenMetrics describe x_total by x. */
export function metricsOf(names: string[], known: Record<string, Metadata[]>, series: Map<string, number>): Metric[] {
  const all = new Set(names)
  const families = new Map<string, string[]>()
  for (const name of names) {
    const part = parts.find((p) => name.endsWith(p))
    const family = part && name.slice(0, -part.length)
    const whole = family && (all.has(family + '_bucket') || /^(histogram|gaugehistogram|summary)$/.test(known[family]?.[0]?.type ?? ''))
    const key = whole ? family : name
    const list = families.get(key)
    if (list) list.push(name)
    else families.set(key, [name])
  }
  return [...families].map(([name, names]) => {
    const m = metadataOf(name, known, all)
    const counts = names.map((n) => series.get(n)).filter((n) => n !== undefined)
    const type = m?.type && m.type !== 'unknown' ? m.type : names.includes(name + '_bucket') ? 'histogram' : name.endsWith('_total') ? 'counter' : ''
    const help = m?.help ?? ''
    return { name, names, type, help, unit: m?.unit || unitOf(name), series: counts.length ? counts.reduce((a, b) => a + b) : undefined, text: [name, ...names].join(' ').toLowerCase(), helpText: help.toLowerCase() }
  })
}

// The types of a family x that has series with each suffix.
const typesWith: Record<string, string[]> = { _total: ['counter'], _info: ['info'], _created: ['counter', 'histogram', 'summary'] }

/** metadataOf finds the entry that describes a name. A gauge x and a counter x_total may both be described under x. */
function metadataOf(name: string, known: Record<string, Metadata[]>, names: Set<string>): Metadata | undefined {
  const entries = (key: string) => (Object.hasOwn(known, key) ? known[key]! : [])
  const ofNamesake = (m: Metadata) => (m.type === 'counter' && names.has(name + '_total')) || (m.type === 'info' && names.has(name + '_info'))
  const own = entries(name).find((m) => !ofNamesake(m))
  const [, family, suffix] = /^(.+)(_total|_info|_created)$/.exec(name) ?? []
  return own ?? (family && suffix ? entries(family).find((m) => typesWith[suffix]!.includes(m.type)) : undefined)
}

const unitOf = (name: string) => /_(seconds|bytes|ratio|celsius|meters|volts|amperes|joules|grams|hertz)(?:_total)?$/.exec(name)?.[1] ?? ''

/** expressionOf is what people want to see first of a metric. */
export function expressionOf(m: Pick<Metric, 'name' | 'names' | 'type'>): string {
  const of = (suffix = '') => nameOf({ __name__: m.name + suffix })
  const has = (suffix: string) => m.names.includes(m.name + suffix)
  if (has('_bucket')) return `histogram_quantile(0.9, sum by (le) (rate(${of('_bucket')}[5m])))`
  if (m.type === 'histogram' && has('')) return `histogram_quantile(0.9, sum(rate(${of()}[5m])))`
  if (m.type === 'summary' && !has('') && has('_sum') && has('_count')) return `rate(${of('_sum')}[5m]) / rate(${of('_count')}[5m])`
  if (m.type === 'counter') return `rate(${of()}[5m])`
  return has('') ? of() : nameOf({ __name__: m.names[0]! })
}

// enough hits make it needless to look for typos.
const enough = 20

/** Lines are many short texts as one: that is searched far quicker than each by itself. */
class Lines {
  private text: string
  private ends: number[] = []

  constructor(private lines: string[]) {
    this.text = lines.join('\n')
    let end = 0
    for (const line of lines) this.ends.push((end += line.length + 1))
  }

  /** having has 1 for each line with a word, and 0 for the others. */
  having(word: string): Uint8Array {
    const found = new Uint8Array(this.lines.length)
    let line = 0
    for (let at = this.text.indexOf(word); at >= 0 && line < found.length; at = this.text.indexOf(word, this.ends[line++])) {
      while (this.ends[line]! <= at) line++
      found[line] = 1
    }
    return found
  }
}

/** Finder finds metrics by words in their names and help. */
export class Finder {
  private names: Lines
  private help: Lines
  // Words of names, by which typos are found, and the places of the metrics that have each: there are far fewer of them than names.
  private words?: Map<string, number[]>

  constructor(private all: Metric[]) {
    this.names = new Lines(all.map((m) => m.text))
    this.help = new Lines(all.map((m) => m.helpText))
  }

  /** find has first the names that begin with what is looked for, then those that have it, then help that has it, and at the end, where that is little, what is nearly written so. */
  find(text: string): Metric[] {
    const words = text.toLowerCase().split(/\s+/).filter(Boolean)
    if (!words.length) return this.all
    const named = words.map((w) => this.names.having(w))
    const helped = words.map((w) => this.help.having(w))
    const ranks: Metric[][] = [[], [], []]
    this.all.forEach((m, i) => {
      if (!words.every((_, w) => named[w]![i] || helped[w]![i])) return
      ranks[!named.every((n) => n[i]) ? 2 : m.text.startsWith(words[0]!) ? 0 : 1]!.push(m)
    })
    const found = ranks.flat()
    if (found.length >= enough) return found
    const seen = new Set(found)
    const alike = words.map((w) => this.alike(w))
    this.all.forEach((m, i) => {
      if (words.every((_, w) => alike[w]![i] || named[w]![i] || helped[w]![i]) && !seen.has(m)) found.push(m)
    })
    return found
  }

  private split(): Map<string, number[]> {
    const words = new Map<string, number[]>()
    this.all.forEach((m, i) => {
      for (const word of m.name.toLowerCase().split(/[^\p{L}\p{N}]+/u)) {
        if (word.length < 3 || word < 'a') continue // Nobody looks for numbers by others, and there may be one in each name.
        const list = words.get(word)
        if (list) list.push(i)
        else words.set(word, [i])
      }
    })
    return words
  }

  /** alike has 1 for each metric that has each word of a text with a typo or two, or all that has been typed of it, or as it is. */
  private alike(text: string): Uint8Array {
    this.words ??= this.split()
    let found: Uint8Array | undefined
    for (const word of text.split(/[^\p{L}\p{N}]+/u)) {
      if (!word) continue
      const near = this.names.having(word)
      const typos = word.length < 4 ? 0 : word.length < 8 ? 1 : 2
      if (typos) for (const [known, places] of this.words) if (almost(word, known, typos)) for (const i of places) near[i] = 1
      found = found ? near.map((n, i) => n & found![i]!) : near
    }
    return found ?? new Uint8Array(this.all.length)
  }
}

// Rows of the table below, kept since it is made for thousands of words with each key.
const longest = 64
const rows = [new Uint8Array(longest + 1), new Uint8Array(longest + 1), new Uint8Array(longest + 1)] as [Uint8Array, Uint8Array, Uint8Array]

/** almost tells whether a word is the beginning of another but for so many letters that are wrong, missing, too many, or in the place of their neighbour. */
export function almost(word: string, known: string, typos: number): boolean {
  if (known.length < word.length - typos || word.length > longest - typos) return false
  // Hardly anybody gets the first letter wrong, but for its place.
  if (word[0] !== known[0] && word[0] !== known[1] && word[1] !== known[0]) return false
  const long = Math.min(known.length, word.length + typos)
  let [before, last, row] = rows
  for (let j = 0; j <= long; j++) last[j] = j
  for (let i = 1; i <= word.length; i++) {
    row[0] = i
    let least = i
    for (let j = 1; j <= long; j++) {
      const same = word[i - 1] === known[j - 1]
      let n = Math.min(last[j - 1]! + (same ? 0 : 1), last[j]! + 1, row[j - 1]! + 1)
      if (i > 1 && j > 1 && word[i - 1] === known[j - 2] && word[i - 2] === known[j - 1]) n = Math.min(n, before[j - 2]! + 1)
      row[j] = n
      least = Math.min(least, n)
    }
    if (least > typos) return false
    ;[before, last, row] = [last, row, before]
  }
  for (let j = 0; j <= long; j++) if (last[j]! <= typos) return true
  return false
}
