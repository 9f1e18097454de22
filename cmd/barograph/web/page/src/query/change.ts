/** Change replaces a part of an expression. Its places are bytes of UTF-8, as the node counts. */
export interface Change {
  title: string
  begin: number
  end: number
  text: string
}

/** changed is the expression after some changes. One that overlaps a later one is left out. */
export function changed(expr: string, ...changes: Change[]): string {
  const bytes = new TextEncoder().encode(expr)
  const read = (from: number, to: number) => new TextDecoder().decode(bytes.subarray(from, to))
  let tail = ''
  let rest = bytes.length
  for (const { begin, end, text } of changes.toSorted((a, b) => b.begin - a.begin)) {
    if (end > rest) continue
    tail = text + read(end, rest) + tail
    rest = begin
  }
  return read(0, rest) + tail
}
