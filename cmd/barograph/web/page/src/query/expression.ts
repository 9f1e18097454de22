import type { SyntaxNode } from '@lezer/common'
import { labelName, quoted } from './answer'
import type { Limit } from './graph/graph'
import { parser } from './promql'

// What the page knows about expressions by their syntax, without the node.

/** Parsed is an expression of PromQL with its text. */
export class Parsed {
  readonly top?: SyntaxNode
  constructor(readonly expr: string) {
    const tree = parser.parse(expr)
    let wrong = false
    tree.iterate({ enter: (n) => void (wrong ||= n.type.isError) })
    if (!wrong) this.top = parts(tree.topNode)[0]
  }
  text(n: SyntaxNode): string {
    return this.expr.slice(n.from, n.to)
  }
}

/** parts are a node's children, without comments. */
export function parts(n: SyntaxNode): SyntaxNode[] {
  const all: SyntaxNode[] = []
  for (let c = n.firstChild; c; c = c.nextSibling) if (c.name !== 'LineComment') all.push(c)
  return all
}

/** bare is what is in parentheses. */
function bare(n: SyntaxNode): SyntaxNode {
  return n.name === 'ParenExpr' ? bare(parts(n)[0]!) : n
}

/** kindOf tells what can't be drawn: a range selector has samples, not steps, and a text has none. */
export function kindOf(expr: string): 'range' | 'string' | 'other' {
  let n = new Parsed(expr).top
  while (n && ['ParenExpr', 'OffsetExpr', 'StepInvariantExpr', 'AnchoredExpr', 'SmoothedExpr'].includes(n.name)) n = parts(n)[0]
  return n?.name === 'MatrixSelector' || n?.name === 'SubqueryExpr' ? 'range' : n?.name === 'StringLiteral' ? 'string' : 'other'
}

/** ordered tells whether the order of an answer's series has a meaning. */
export function ordered(expr: string): boolean {
  const p = new Parsed(expr)
  const n = p.top && bare(p.top)
  return !!n && /^(FunctionCall|AggregateExpr)$/.test(n.name) && /^(sort|sort_desc|sort_by_label|sort_by_label_desc|topk|bottomk)$/i.test(p.text(parts(n)[0]!))
}

/** Threshold is what a rule compares with: a number, or an expression. */
export interface Threshold {
  op: Limit['op']
  value?: number
  expr?: string
}

/** Compared is what a rule looks at. With "or" there may be several expressions. */
export interface Compared {
  shown: string[]
  limits: Threshold[]
}

const comparisons: Record<string, [Limit['op'], Limit['op']]> = {
  Gtr: ['>', '<'],
  Gte: ['>=', '<='],
  Lss: ['<', '>'],
  Lte: ['<=', '>='],
  Eql: ['==', '=='],
  Neq: ['!=', '!='],
}

/**
 * compared takes a rule's condition apart: of x > 5 it is x, and the threshold 5. That is what people want to see when the rule fires, rather than
 * the points alone where the condition is true. There is none if the expression compares nothing.
 */
export function compared(expr: string): Compared | undefined {
  const p = new Parsed(expr)
  return p.top && compare(p, p.top)
}

function compare(p: Parsed, node: SyntaxNode): Compared | undefined {
  const n = bare(node)
  const inside = parts(n)
  if (n.name === 'FunctionCall') {
    // Whether something is absent is seen by its line, which ends.
    const [name, body] = inside
    const arg = body && parts(body)[0]
    if (!arg || !/^absent(_over_time)?$/.test(p.text(name!))) return undefined
    const selector = arg.name === 'MatrixSelector' || arg.name === 'SubqueryExpr' ? parts(arg)[0]! : arg
    return compare(p, selector) ?? { shown: [p.text(selector)], limits: [] }
  }
  if (n.name !== 'BinaryExpr') return undefined
  const left = inside[0]!
  const right = inside.at(-1)!
  const name = inside[1]!.name
  if (name === 'And' || name === 'Unless') {
    const a = compare(p, left)
    const b = name === 'And' ? compare(p, right) : undefined
    return a && b && same(a.shown, b.shown) ? { shown: a.shown, limits: [...a.limits, ...b.limits] } : a
  }
  if (name === 'Or') {
    const a = compare(p, left)
    const b = compare(p, right)
    if (!a || !b || vanished(p, right)) return a ?? b
    if (same(a.limits, b.limits)) return { shown: [...new Set([...a.shown, ...b.shown])], limits: a.limits }
    // One picture has no place for thresholds that are for one of its lines only.
    return same(a.shown, b.shown) ? { shown: a.shown, limits: [...a.limits, ...b.limits] } : undefined
  }
  const ops = comparisons[name]
  if (!ops || inside.some((c) => c.name === 'BoolModifier')) return undefined
  const value = number(p, right)
  if (value === undefined) {
    const first = number(p, left)
    return first === undefined ? { shown: [p.text(left)], limits: [{ op: ops[0], expr: p.text(right) }] } : { shown: [p.text(right)], limits: [{ op: ops[1], value: first }] }
  }
  if (number(p, left) !== undefined) return undefined
  const inner = bare(left).name === 'BinaryExpr' && parts(bare(left))[1]!.name in comparisons ? compare(p, left) : undefined
  return { shown: inner?.shown ?? [p.text(left)], limits: [...(inner?.limits ?? []), { op: ops[0], value }] }
}

/** vanished tells whether a condition is that series have ended: x offset 10m unless x. Their lines show it. */
function vanished(p: Parsed, node: SyntaxNode): boolean {
  const n = bare(node)
  const inside = parts(n)
  if (n.name !== 'BinaryExpr' || inside[1]!.name !== 'Unless') return false
  return p.text(inside[0]!).includes(p.text(bare(inside.at(-1)!))) || vanished(p, inside[0]!)
}

const same = (a: unknown, b: unknown) => JSON.stringify(a) === JSON.stringify(b)

const seconds: Record<string, number> = { y: 31536e3, w: 604800, d: 86400, h: 3600, m: 60, s: 1, ms: 0.001 }

/** number is the value of an expression of numbers alone, as 24 * 3600. */
function number(p: Parsed, node: SyntaxNode): number | undefined {
  const n = bare(node)
  const inside = parts(n)
  if (n.name === 'NumberDurationLiteral') {
    const text = p.text(n).replace(/[_\s]/g, '').toLowerCase()
    const sign = text.startsWith('-') ? -1 : 1
    const bareText = text.replace(/^[+-]/, '')
    if (/^inf/.test(bareText)) return sign * Infinity
    if (/^0x/.test(bareText) || !Number.isNaN(Number(bareText))) return sign * Number(bareText)
    if (bareText === 'nan') return undefined
    return sign * [...bareText.matchAll(/(\d+)(ms|[ywdhms])/g)].reduce((sum, [, count, unit]) => sum + Number(count) * seconds[unit!]!, 0)
  }
  if (n.name === 'UnaryExpr') {
    const v = number(p, inside[1]!)
    return v === undefined ? v : p.text(inside[0]!) === '-' ? -v : v
  }
  if (n.name !== 'BinaryExpr' || inside.length !== 3) return undefined
  const [a, b] = [number(p, inside[0]!), number(p, inside[2]!)]
  if (a === undefined || b === undefined) return undefined
  switch (inside[1]!.name) {
    case 'Add':
      return a + b
    case 'Sub':
      return a - b
    case 'Mul':
      return a * b
    case 'Div':
      return a / b
    case 'Mod':
      return a % b
    case 'Pow':
      return a ** b
  }
  return undefined
}

/**
 * filtered is the expression with one series' label chosen or left out. The matcher is added to each selector that the label of the answer comes
 * from. There is no such expression where the label is made on the way, as by label_replace, or can't be told to come from a selector.
 */
export function filtered(expr: string, label: string, value: string, equal: boolean): string | undefined {
  const p = new Parsed(expr)
  const selectors = p.top && sources(p, p.top, label)
  if (!selectors?.length) return undefined
  let text = expr
  for (const s of [...new Map(selectors.map((n) => [n.from, n])).values()].sort((a, b) => b.from - a.from)) {
    const changed = matched(p, s, label, value, equal)
    if (changed === undefined) return undefined
    text = text.slice(0, s.from) + changed + text.slice(s.to)
  }
  return text
}

/** matched is a selector with one more matcher. One for a single value takes the place of those that it has for the label. */
function matched(p: Parsed, selector: SyntaxNode, label: string, value: string, equal: boolean): string | undefined {
  const inside = parts(selector)
  const name = inside.find((c) => c.name === 'Identifier')
  const matchers = inside.flatMap((c) => (c.name === 'LabelMatchers' ? parts(c) : []))
  if (label === '__name__' && (name || matchers.some((m) => m.name === 'QuotedLabelName'))) return equal ? p.text(selector) : undefined
  const matcher = `${labelName(label)}${equal ? '=' : '!='}${quoted(value)}`
  const others = matchers.filter((m) => !equal || m.name === 'QuotedLabelName' || unquoted(p.text(parts(m)[0]!)) !== label).map((m) => p.text(m))
  return `${name ? p.text(name) : ''}{${[...new Set([...others, matcher])].join(', ')}}`
}

/** unquoted removes the quotes around a string. */
export const unquoted = (text: string) => text.replace(/^(["'`])(.*)\1$/, '$2')

/** sources are the selectors that a label of the answer comes from; none if that can't be told. Numbers have none, and don't matter. */
function sources(p: Parsed, n: SyntaxNode, label: string): SyntaxNode[] | undefined {
  const inside = parts(n)
  switch (n.name) {
    case 'VectorSelector':
      return [n]
    case 'NumberDurationLiteral':
    case 'StringLiteral':
      return []
    case 'UnaryExpr':
      return sources(p, inside[1]!, label)
    case 'FunctionCall':
      return ofFunction(p, p.text(inside[0]!), parts(inside[1]!), label)
    case 'AggregateExpr':
      return ofAggregation(p, inside, label)
    case 'BinaryExpr':
      return ofOperator(p, inside, label)
  }
  return inside[0] && sources(p, inside[0], label)
}

function all(found: (SyntaxNode[] | undefined)[]): SyntaxNode[] | undefined {
  return found.includes(undefined) ? undefined : (found as SyntaxNode[][]).flat()
}

function ofFunction(p: Parsed, name: string, args: SyntaxNode[], label: string): SyntaxNode[] | undefined {
  if (name === 'scalar') return []
  if (/^(absent|absent_over_time|info)$/.test(name)) return undefined
  if (/^label_(replace|join)$/.test(name) && (!args[1] || unquoted(p.text(args[1])) === label)) return undefined
  return all(args.map((a) => sources(p, a, label)))
}

function ofAggregation(p: Parsed, inside: SyntaxNode[], label: string): SyntaxNode[] | undefined {
  const name = p.text(inside[0]!)
  const grouping = inside.find((c) => c.name === 'AggregateModifier')
  const args = parts(inside.find((c) => c.name === 'FunctionCallBody')!)
  // These answer with series as they are; the others with labels to group by alone.
  if (!/^(topk|bottomk|limitk|limit_ratio)$/i.test(name)) {
    if (!grouping) return undefined
    const by = parts(grouping)[0]!.name === 'By'
    if (labelsOf(p, parts(grouping)[1]).includes(label) !== by) return undefined
  }
  if (/^count_values$/i.test(name) && unquoted(p.text(args[0]!)) === label) return undefined
  return all(args.map((a) => sources(p, a, label)))
}

function ofOperator(p: Parsed, inside: SyntaxNode[], label: string): SyntaxNode[] | undefined {
  const left = () => sources(p, inside[0]!, label)
  const right = () => sources(p, inside.at(-1)!, label)
  if (inside[1]!.name === 'And' || inside[1]!.name === 'Unless') return left()
  const clause = inside.find((c) => c.name === 'MatchingModifierClause')
  if (!clause || inside[1]!.name === 'Or') return all([left(), right()])
  const [kind, labels, group, taken] = parts(clause)
  if (labelsOf(p, labels).includes(label) === (kind!.name === 'On')) return all([left(), right()])
  // The label is of one side alone: of the side with many series, or it is taken over from the other.
  if (!group) return undefined
  return (group.name === 'GroupLeft') !== labelsOf(p, taken).includes(label) ? left() : right()
}

function labelsOf(p: Parsed, grouping?: SyntaxNode): string[] {
  return grouping ? parts(grouping).map((l) => unquoted(p.text(l))) : []
}
