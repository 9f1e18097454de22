import { Refusal } from '../app/api'

/** Fault is what the node refused, and the place in the expression that it names. */
export interface Fault {
  expr: string
  at: number
  message: string
}

/** faultOf finds the place in an error of the parser, which begins with line and column: 1:5: parse error: … */
export function faultOf(expr: string, error?: Error): Fault | undefined {
  const m = error instanceof Refusal && /(?:^|\D)(\d+):(\d+): parse error: ([^]*)/.exec(error.message)
  if (!m) return undefined
  const before = expr.split('\n').slice(0, Number(m[1]) - 1)
  return { expr, at: before.reduce((sum, line) => sum + line.length + 1, 0) + Number(m[2]) - 1, message: m[3]! }
}
