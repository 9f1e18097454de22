import { parser } from './promql'

/** find returns where the selectors of an expression begin, and its comments. */
function find(expr: string) {
  const selectors: number[] = []
  const comments: { from: number; text: string }[] = []
  parser.parse(expr).iterate({
    enter({ name, from, to }) {
      if (name === 'VectorSelector') selectors.push(from)
      if (name === 'LineComment') comments.push({ from, text: expr.slice(from, to).trimEnd() })
    },
  })
  return { selectors, comments }
}

const lineOf = (text: string, at: number) => text.slice(0, at).split('\n').length - 1

/**
 * withComments puts the comments of an expression into its formatted text, from which the node has removed them. Formatting keeps the
 * order of the selectors. So a comment goes above the first selector of its own line, or else above the next one, or to the end.
 */
export function withComments(formatted: string, original: string): string {
  const { selectors, comments } = find(original)
  const formattedSelectors = find(formatted).selectors
  const lines = formatted.split('\n')

  const lineFor = (from: number) => {
    if (/^(\s*#.*\n)*\s*$/.test(original.slice(0, from))) return 0 // It precedes the expression.
    const lineStart = original.lastIndexOf('\n', from) + 1
    const selector = formattedSelectors[selectors.findIndex((at) => at >= lineStart)]
    return selector === undefined ? lines.length : lineOf(formatted, selector)
  }
  const placed = comments.map(({ from, text }) => ({ line: lineFor(from), text }))
  const commentsAbove = (line: number, indent = '') => placed.filter((c) => c.line === line).map((c) => indent + c.text)
  return [...lines.flatMap((line, i) => [...commentsAbove(i, /^ */.exec(line)?.[0]), line]), ...commentsAbove(lines.length)].join('\n')
}
