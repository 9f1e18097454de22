import type { SyntaxNode } from '@lezer/common'
import { Parsed, parts, unquoted } from './expression'

// Grafana's IDs of the units that end the names of metrics.
const units = new Map([
  ['bytes', 'bytes'],
  ['seconds', 's'],
  ['milliseconds', 'ms'],
  ['ratio', 'percentunit'],
  ['percent', 'percent'],
  ['celsius', 'celsius'],
  ['hertz', 'hertz'],
  ['volts', 'volt'],
  ['amperes', 'amp'],
  ['watts', 'watt'],
  ['joules', 'joule'],
])

const unitEnding = (name: string) => units.get(/[_.]([a-z]+)$/.exec(name)?.[1] ?? '')

/**
 * inferUnit returns the unit of an expression's values if it follows from the metric's name: for selectors, for sum, avg, min, max and
 * histogram_quantile, and for the rate of bytes. Anything else may change the unit, and no unit is better than a wrong one.
 */
export function inferUnit(expr: string): string | undefined {
  const p = new Parsed(expr)
  return p.top && ofValues(p, p.top)
}

function ofMetric(name: string): string | undefined {
  if (/_(timestamp|boot_time|start_time)_seconds$/.test(name)) return 'timestamp'
  if (/_(time|timestamp)_(milli)?seconds$/.test(name)) return undefined // It may be a point in time or a duration.
  return unitEnding(name.replace(/_(total|sum)$/, ''))
}

function ofValues(p: Parsed, node: SyntaxNode | undefined): string | undefined {
  const { metric, call, args } = read(p, node)
  if (metric) return ofMetric(metric)
  if (/^(sum|avg|min|max)$/.test(call)) return ofValues(p, args[0])
  if (call === 'rate') return ofValues(p, args[0]) === 'bytes' ? 'binBps' : undefined
  return call === 'histogram_quantile' ? ofBuckets(p, args[1]) : undefined
}

/** ofBuckets returns the unit of a histogram's bucket bounds, which rates and sums of its counts leave unchanged. */
function ofBuckets(p: Parsed, node: SyntaxNode | undefined): string | undefined {
  const { metric, call, args } = read(p, node)
  if (metric) return unitEnding(metric.replace(/_bucket$/, ''))
  return /^(sum|avg|min|max|rate|irate|increase)$/.test(call) ? ofBuckets(p, args[0]) : undefined
}

const wrappers = /^(ParenExpr|OffsetExpr|StepInvariantExpr|AnchoredExpr|SmoothedExpr|MatrixSelector|SubqueryExpr)$/

/** read looks through parentheses, ranges and modifiers for a selector's metric, or for a call and its arguments. */
function read(p: Parsed, node: SyntaxNode | undefined): { metric?: string; call: string; args: SyntaxNode[] } {
  const [first] = node ? parts(node) : []
  if (!node || !first) return { call: '', args: [] }
  if (wrappers.test(node.name)) return read(p, first)
  if (node.name === 'VectorSelector')
    return { metric: first.name === 'Identifier' ? p.text(first) : metricIn(p, first), call: '', args: [] }
  const body = node.getChild('FunctionCallBody')
  return body ? { call: p.text(first).toLowerCase(), args: parts(body) } : { call: '', args: [] }
}

/** metricIn finds the name in {"name"} or {__name__="name"}. */
function metricIn(p: Parsed, matchers: SyntaxNode): string | undefined {
  for (const matcher of parts(matchers)) {
    if (matcher.name === 'QuotedLabelName') return unquoted(p.text(matcher))
    const [label, op, value] = parts(matcher).map((n) => unquoted(p.text(n)))
    if (label === '__name__' && op === '=') return value
  }
  return undefined
}
