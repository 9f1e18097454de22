import { drawable, type Line } from '../../chart/lines'
import type { Stretch } from '../../chart/sheet'

export type Op = '>' | '>=' | '<' | '<=' | '==' | '!='

/** beyond is whether a comparison holds, so that an alert of it would fire. */
export function beyond(op: Op, v: number, limit: number): boolean {
  switch (op) {
    case '>':
      return v > limit
    case '>=':
      return v >= limit
    case '<':
      return v < limit
    case '<=':
      return v <= limit
    case '==':
      return v === limit
    case '!=':
      return v !== limit
  }
}

/** partnerOf finds what a series is compared with: of those that contradict none of its labels, the one that shares most. If two share as many, it is not known. */
export function partnerOf(metric: Record<string, string>, others: [name: string, value: string][][]): number | undefined {
  let best: number | undefined
  let most = -1
  others.forEach((labels, i) => {
    let shared = 0
    for (const [name, value] of labels) {
      if (name === '__name__' || metric[name] === undefined) continue
      if (metric[name] !== value) return
      shared++
    }
    if (shared > most) [best, most] = [i, shared]
    else if (shared === most) best = undefined
  })
  return best
}

/**
 * stretchesOf are the parts of a line that lie beyond a threshold, up to where the two lines cross. A point by itself is a stretch without length.
 * Steps that truth lacks are left out: something else keeps the condition from being true there.
 */
export function stretchesOf(line: Line, op: Op, limit: number | Line, truth?: Line): Stretch[] {
  const all: Stretch[] = []
  const at = (i: number) => (typeof limit === 'number' ? limit : limit[i])
  const holds = (i: number) => drawable(line[i]) && drawable(at(i)) && beyond(op, line[i]!, at(i)!) && (!truth || truth[i] !== null)
  for (let i = 0; i < line.length; i++) {
    const v = line[i]
    if (!holds(i)) continue
    let alone = true
    for (const j of [i - 1, i + 1]) {
      const w = line[j]
      const [here, there] = [at(i)!, at(j)]
      if (!drawable(w) || !drawable(there)) continue
      if (holds(j)) {
        alone = false
        if (j > i) all.push([i, v!, j, w])
      } else if (op !== '==' && op !== '!=') {
        const part = (v! - here) / (v! - here - (w - there))
        if (part > 0 && part <= 1) {
          alone = false
          all.push(j > i ? [i, v!, i + part, v! + (w - v!) * part] : [i - part, v! + (w - v!) * part, i, v!])
        }
      }
    }
    if (alone) all.push([i, v!, i, v!])
  }
  return all
}
