/** has reports whether a text has all words of a search, in any case and order. */
export function has(text: string, search: string): boolean {
  const lower = text.toLowerCase()
  return search.toLowerCase().split(/\s+/).every((word) => lower.includes(word))
}

// A list may begin as far to the left as the key that it belongs to.
const depth = (line: string) => 2 * /^ */.exec(line)![0].length + (/^ *- /.test(line) ? 1 : 0)

/** Found is a line by its place in the text. */
export interface Found {
  line: string
  at: number
  hit: boolean
}

/** found returns the lines of YAML that have a search's words, with what they are part of and what is part of them. */
export function found(yaml: string, search: string): Found[] {
  const lines = yaml.split('\n')
  if (!search.trim()) return lines.map((line, at) => ({ line, at, hit: false }))
  const shown = new Set<number>()
  const hits = new Set<number>()
  lines.forEach((line, i) => {
    if (!line.trim() || !has(line, search)) return
    hits.add(i)
    for (let k = i, under = depth(line) + 1; k >= 0 && under > 0; k--) {
      if (!lines[k]!.trim() || depth(lines[k]!) >= under) continue
      under = depth(lines[k]!)
      shown.add(k)
    }
    for (let k = i + 1; k < lines.length && depth(lines[k]!) > depth(line); k++) shown.add(k)
  })
  return lines.flatMap((line, at) => (shown.has(at) ? [{ line, at, hit: hits.has(at) }] : []))
}
