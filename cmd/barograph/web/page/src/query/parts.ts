import type { SyntaxNode } from '@lezer/common'
import { parser } from './promql'

/** Part is an expression within another, such as a selector or a sum. */
export interface Part {
  text: string
  depth: number
  /** What counts its series; none for a number. */
  count?: string
}

const modifiers = /^(OffsetExpr|StepInvariantExpr|AnchoredExpr|SmoothedExpr)$/
const apart = /^(VectorSelector|MatrixSelector|SubqueryExpr|FunctionCall|AggregateExpr|BinaryExpr|UnaryExpr)$/
const most = 50

/** partsOf takes an expression apart, the whole first. Numbers and texts are no parts. There are none where it is not complete. */
export function partsOf(expr: string): Part[] {
  const tree = parser.parse(expr)
  let wrong = false
  tree.iterate({ enter: (n) => void (wrong ||= n.type.isError) })
  const found: Part[] = []
  const inside = (n: SyntaxNode, depth: number, end = 0) => {
    for (let c = n.firstChild; c; c = c.nextSibling) visit(c, depth, c.nextSibling ? c.to : Math.max(end, c.to))
  }
  // The parser takes the offset of a - b offset 1d for one of both: it belongs to the last, which ends where the whole does.
  const visit = (n: SyntaxNode, depth: number, end: number) => {
    const of = modifiers.test(n.name) ? within(n) : n
    if (!apart.test(of.name)) return inside(n, depth)
    // Some functions alone take ranges whose ends are anchored.
    const text = expr.slice(n.from, /^(Anchored|Smoothed)Expr$/.test(n.name) ? of.to : end)
    const ranged = of.name === 'MatrixSelector' || of.name === 'SubqueryExpr'
    found.push({ text, depth, count: isNumber(of, expr) ? undefined : ranged ? `count(last_over_time(${text}\n))` : `count(${text}\n)` })
    if (of.name !== 'VectorSelector' && of.name !== 'MatrixSelector') inside(of, depth + 1, /^(Binary|Unary)Expr$/.test(of.name) ? end : 0)
  }
  if (!wrong) inside(tree.topNode, 0)
  return found.slice(0, most)
}

/** within is what a modifier such as offset is of. */
function within(n: SyntaxNode): SyntaxNode {
  return modifiers.test(n.name) || n.name === 'ParenExpr' ? within(n.firstChild!) : n
}

function isNumber(n: SyntaxNode, expr: string): boolean {
  switch (n.name) {
    case 'NumberDurationLiteral':
    case 'NumberLiteral':
      return true
    case 'FunctionCall':
      return /^(scalar|time|pi)\b/.test(expr.slice(n.from, n.to))
    case 'ParenExpr':
    case 'UnaryExpr':
      return isNumber(n.name === 'UnaryExpr' ? n.lastChild! : n.firstChild!, expr)
    case 'BinaryExpr':
      return isNumber(n.firstChild!, expr) && isNumber(n.lastChild!, expr)
  }
  return false
}
