/** Piece is a part of a line. Its kind is a CSS class; punctuation and plain space have none. */
export interface Piece {
  text: string
  kind?: 'key' | 'text' | 'number'
}

const quoted = /"(?:[^"\\]|\\.)*"|'(?:[^']|'')*'/
// A key ends at a colon with a space or nothing behind it. One without quotes does not begin with a sign that has a meaning.
const entry = new RegExp(`^(${quoted.source}|[^\\s"'#&*!|>%@\`{}[\\],](?:.*?[^\\s])?)(\\s*:)(?=\\s|$)`)
const block = /^[|>][-+\d]*\s*$/
const number = /^(?:true|false|null|~|[-+]?(?:\d+(?:\.\d+)?(?:e[-+]?\d+)?(?:ms|[smhdwy]|[KMGTPE]?i?B)?)+)$/i

/**
 * coloured parts the lines of YAML as a node writes it, for colours. The pieces of a line together are the line: nothing is left out or changed. What it
 * does not know stays text.
 */
export function coloured(yaml: string): Piece[][] {
  let inBlock = -1 // how deep the key of a text over several lines is
  let open = '' // the quotation mark of one that has not ended
  return yaml.split('\n').map((line): Piece[] => {
    const deep = /^ */.exec(line)![0].length
    if (inBlock >= 0 && (!line.trim() || deep > inBlock)) return [{ text: line, kind: 'text' }]
    inBlock = -1
    if (open) {
      if (closes(line, open)) open = ''
      return [{ text: line, kind: 'text' }]
    }
    const [before] = /^ *(?:- +|-$)*/.exec(line)!
    const pieces: Piece[] = before ? [{ text: before }] : []
    let rest = line.slice(before.length)
    const [all, key, colon] = entry.exec(rest) ?? []
    if (all) {
      pieces.push({ text: key!, kind: 'key' }, { text: colon! })
      rest = rest.slice(all.length)
    }
    const value = rest.trimStart()
    if (value !== rest) pieces.push({ text: rest.slice(0, rest.length - value.length) })
    if (!value) return pieces
    if (block.test(value)) {
      inBlock = all ? before.length : deep
      return [...pieces, { text: value }]
    }
    const mark = value[0]!
    if ((mark === '"' || mark === "'") && !closes(value.slice(1), mark)) open = mark
    return [...pieces, ...(/^[[{]/.test(value) ? listed(value) : [{ text: value, kind: kindOf(value) }])]
  })
}

const kindOf = (value: string): Piece['kind'] => (number.test(value) ? 'number' : 'text')

/** closes reports whether a text that is quoted ends in a line. */
function closes(line: string, mark: string): boolean {
  return (mark === '"' ? line.replace(/\\./g, '') : line.replaceAll("''", '')).includes(mark)
}

const parts = new RegExp(`${quoted.source}|[[\\]{},]\\s*|[^[\\]{},"']+|.`, 'g')

/** listed parts a list in brackets, such as [a, 5m]. */
function listed(value: string): Piece[] {
  return value.match(parts)!.map((text) => (/^[[\]{},]/.test(text) ? { text } : { text, kind: kindOf(text) }))
}
