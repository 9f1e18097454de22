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
}

const parts = /_(bucket|sum|count)$/

/** metricsOf puts together what is known of each name. Exporters that speak OpenMetrics describe x_total by x. */
export function metricsOf(names: string[], known: Record<string, Metadata[]>): Metric[] {
  const all = new Set(names)
  const typeOf = (name: string) => known[name]?.[0]?.type ?? ''
  // Without metadata, it takes all three names to make a histogram: s3_bucket may be a gauge.
  const looksLikeHistogram = (name: string) => ['_bucket', '_sum', '_count'].every((suffix) => all.has(name + suffix))
  const isPartOf = (series: string, family: string) =>
    !/^(gauge|counter)$/.test(typeOf(series)) && (looksLikeHistogram(family) || /^(histogram|gaugehistogram|summary)$/.test(typeOf(family)))

  const metrics: Metric[] = []
  const families = new Map<string, Metric>()
  for (const series of names) {
    const part = parts.exec(series)
    const family = part && series.slice(0, part.index)
    const name = family && isPartOf(series, family) ? family : series
    let metric = families.get(name)
    if (metric) metric.names.push(series)
    else {
      const m = metadataOf(name, known, all)
      const type = m?.type && m.type !== 'unknown' ? m.type : looksLikeHistogram(name) ? 'histogram' : name.endsWith('_total') ? 'counter' : ''
      metric = { name, names: [series], type, help: m?.help ?? '', unit: m?.unit || unitOf(name) }
      families.set(name, metric)
      metrics.push(metric)
    }
  }
  return metrics
}

/** seriesOf adds up the series of a metric's names. It is undefined if none of them has a count. */
export function seriesOf(m: Metric, series: Map<string, number>): number | undefined {
  const counts = m.names.map((n) => series.get(n)).filter((n) => n !== undefined)
  return counts.length ? counts.reduce((a, b) => a + b) : undefined
}

// The types of a family x that has series with each suffix.
const typesWith = new Map([['_total', ['counter']], ['_info', ['info']], ['_created', ['counter', 'histogram', 'summary']]])

/** metadataOf finds the entry that describes a name. A gauge x and a counter x_total may both be described under x. */
function metadataOf(name: string, known: Record<string, Metadata[]>, names: Set<string>): Metadata | undefined {
  if (Object.hasOwn(known, name)) {
    for (const m of known[name]!) {
      const ofNamesake = (m.type === 'counter' && names.has(name + '_total')) || (m.type === 'info' && names.has(name + '_info'))
      if (!ofNamesake) return m
    }
  }
  const end = name.lastIndexOf('_')
  const types = end > 0 && typesWith.get(name.slice(end))
  if (!types) return undefined
  const family = name.slice(0, end)
  return Object.hasOwn(known, family) ? known[family]!.find((m) => types.includes(m.type)) : undefined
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

// How well a word matches a metric. A search matches as well as its worst word.
const nowhere = 0
const withTypos = 1
const inHelp = 2
const inName = 3
const atStart = 4

/** Lines joins many short texts, because one long text is searched much faster. */
class Lines {
  readonly text: string
  /** Line i is text[starts[i], starts[i + 1] - 1). */
  readonly starts: Uint32Array

  constructor(lines: string[]) {
    this.text = lines.join('\n')
    this.starts = new Uint32Array(lines.length + 1)
    for (let i = 0; i < lines.length; i++) this.starts[i + 1] = this.starts[i]! + lines[i]!.length + 1
  }

  /** mark sets matches[i], unless it is set already, for each line i that contains a word: to first if the line begins with it, or else to later. */
  mark(word: string, matches: Uint8Array, later: number, first = later) {
    const { text, starts } = this
    for (let line = matches.indexOf(nowhere); line >= 0 && line < matches.length; line++) {
      if (matches[line] !== nowhere) continue
      const at = text.indexOf(word, starts[line])
      if (at < 0) return
      while (starts[line + 1]! <= at) line++
      if (matches[line] === nowhere) matches[line] = at === starts[line] ? first : later
    }
  }
}

/** Word is a word of a search, and how well it matches each metric. */
interface Word {
  text: string
  matches: Uint8Array
  /** Whether matches includes those with typos. */
  fuzzy: boolean
}

/** Finder finds metrics by words in their names and help. It runs for each key, so it makes as few passes over all metrics as it can. */
export class Finder {
  private names: Lines
  private help: Lines
  private vocabulary?: Vocabulary
  // The words of the last search. A key changes only one of them.
  private last: Word[] = []

  constructor(private all: Metric[]) {
    this.names = new Lines(all.map((m) => (m.names.length === 1 && m.names[0] === m.name ? m.name : `${m.name} ${m.names.join(' ')}`).toLowerCase()))
    this.help = new Lines(all.map((m) => m.help.toLowerCase()))
  }

  /** prepare does the work that the first search with a typo would otherwise wait for. */
  prepare(): Vocabulary {
    return (this.vocabulary ??= new Vocabulary(this.names))
  }

  /**
   * find counts the matches of a search, and returns the best ones: names that begin with its first word, then other names, then matches in the help,
   * and, if these are few, those with typos.
   */
  find(text: string, limit = Infinity): { count: number; best: Metric[] } {
    const words = text.toLowerCase().split(/\s+/).filter(Boolean).map((w) => this.last.find((old) => old.text === w) ?? this.exact(w))
    this.last = words
    if (!words.length) return { count: this.all.length, best: this.all.slice(0, limit) }
    const exact = this.rank(words, inHelp, limit)
    if (exact.count >= enough) return exact
    for (const w of words) this.addTypos(w)
    return this.rank(words, withTypos, limit)
  }

  private rank(words: Word[], least: number, limit: number) {
    const first = words[0]!.matches
    const ranks: Metric[][] = [[], [], [], [], []]
    let count = 0
    for (let i = 0; i < first.length; i++) {
      let how = first[i]!
      for (let w = 1; w < words.length && how >= least; w++) {
        const other = words[w]!.matches[i]!
        if (other < inName && other < how) how = other
      }
      if (how < least) continue
      count++
      if (ranks[how]!.length < limit) ranks[how]!.push(this.all[i]!)
    }
    return { count, best: ranks[atStart]!.concat(ranks[inName]!, ranks[inHelp]!, ranks[withTypos]!).slice(0, limit) }
  }

  private exact(text: string): Word {
    const matches = new Uint8Array(this.all.length)
    this.names.mark(text, matches, inName, atStart)
    this.help.mark(text, matches, inHelp)
    return { text, matches, fuzzy: false }
  }

  /** addTypos adds the metrics whose name has each part of a word, as it is or with a typo or two. */
  private addTypos(word: Word) {
    if (word.fuzzy) return
    word.fuzzy = true
    let found: Uint8Array | undefined
    for (const part of word.text.split(/[^a-z0-9\x80-\uffff]+/)) {
      if (!part) continue
      const near = new Uint8Array(this.all.length)
      if (part !== word.text) this.names.mark(part, near, withTypos)
      const typos = part.length < 4 ? 0 : part.length < 8 ? 1 : 2
      if (typos) this.prepare().mark(part, typos, near)
      found = found ? near.map((n, i) => n & found![i]!) : near
    }
    if (found) for (let i = 0; i < found.length; i++) if (word.matches[i] === nowhere) word.matches[i] = found[i]!
  }
}

/** Entry is a word, and the indexes of the metrics that have it. */
interface Entry {
  word: string
  places: number[]
  /** Another word with the same hash. */
  next: Entry | undefined
}

const buckets = 1 << 14

/** isWordy reports whether a character code is that of a lower-case letter, a digit, or anything beyond ASCII. */
const isWordy = (c: number) => (c >= 97 ? c <= 122 || c > 127 : c >= 48 && c <= 57)

/** Vocabulary has the words of all names. Typos are looked for in it, because there are far fewer words than names. */
class Vocabulary {
  private entries: Entry[] = []

  constructor(names: Lines) {
    const { text, starts } = names
    const byHash: (Entry | undefined)[] = new Array(buckets).fill(undefined)
    // Cutting each word out of the text to look it up in a Map takes several times as long.
    for (let line = 0; line + 1 < starts.length; line++) {
      const end = starts[line + 1]! - 1
      for (let at = starts[line]!; at < end; at++) {
        const from = at
        let hash = 0
        for (let c = text.charCodeAt(at); isWordy(c); c = text.charCodeAt(++at)) hash = (hash * 31 + c) & (buckets - 1)
        // Nobody looks for a number by a similar one, and each name may have its own.
        if (at - from < 3 || text.charCodeAt(from) < 97) continue
        let entry = byHash[hash]
        while (entry && !(entry.word.length === at - from && text.startsWith(entry.word, from))) entry = entry.next
        if (!entry) {
          entry = byHash[hash] = { word: text.slice(from, at), places: [], next: byHash[hash] }
          this.entries.push(entry)
        }
        entry.places.push(line)
      }
    }
  }

  /** mark marks the metrics that have a word with at most so many typos. */
  mark(word: string, typos: number, matches: Uint8Array) {
    for (const { word: known, places } of this.entries) if (almost(word, known, typos)) for (let i = 0; i < places.length; i++) matches[places[i]!] = withTypos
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
