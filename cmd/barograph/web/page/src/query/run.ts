import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { type Answer, ask, isDenied } from '../app/api'
import { type Exemplar, type Instant, keyOf, type Labels, type Series } from './answer'
import { compared, kindOf } from './expression'
import type { Limit } from './graph/graph'
import type { Panel } from './panels'

/** Question is what a panel asks. Times are in milliseconds. */
export interface Question extends Pick<Panel, 'expr' | 'region' | 'draw' | 'yesterday' | 'exemplars'> {
  start: number
  end: number
  step: number
  /** The range ends now, and so follows the clock. */
  endsNow: boolean
}

/** identify returns the same text for a question and its repeats, even if the clock has moved on. */
export const identify = (q: Question): string => JSON.stringify(q.endsNow ? { ...q, start: q.start - q.end, end: 0 } : q)

/** firstStep returns the time of a graph's first point. Steps are counted back from the end, so that the last point lies there. */
export const firstStep = ({ start, end, step }: Question): number => end - Math.floor((end - start) / step) * step

/** Result is what came of a question. */
export interface Result {
  question: Question
  now: Instant
  /** What is drawn. It is missing until it has come, if it has failed, and for answers that can't be drawn. */
  graph?: Drawn
  /** The graph is still to come. */
  pending?: boolean
  /** When it was requested, in milliseconds. */
  at: number
  warnings: string[]
  infos: string[]
}

interface Drawn {
  series: Series[]
  /** What the expression returns. Of a comparison, more than that is drawn. */
  returned: Series[]
  limits: Limit[]
  yesterday?: Series[]
  exemplars?: Exemplar[]
  /** When the comparison was last true, in milliseconds. */
  last?: number
}

/** Running is the state of a panel's question. */
export interface Running {
  /** The result of this question. If a repeat has failed, it is the last one, and outdated. */
  result?: Result
  outdated?: boolean
  /** The result of an earlier question, until this one is answered. It keeps the page steady, and must not be taken for the answer. */
  superseded?: Result
  error?: Error
  /** More is to come, and people have noticed that they wait. */
  slow?: boolean
  /** Nothing more is to come. */
  over?: boolean
}

const noticed = 300

/** most is the number of series that are asked for: more can't be told apart. */
const most = 500
const day = 86400e3

class Query {
  private said: Answer<unknown>[] = []

  constructor(
    private q: Question,
    private signal: AbortSignal,
  ) {}

  private async ask<T>(path: string, params: Record<string, string | number>, said = this.said): Promise<T> {
    const answer = await ask<T>('api/v1/' + path, { ...params, region: this.q.region }, { signal: this.signal })
    said.push(answer)
    return answer.data
  }

  remarks(): Pick<Result, 'warnings' | 'infos'> {
    return { warnings: [...new Set(this.said.flatMap((a) => a.warnings))], infos: [...new Set(this.said.flatMap((a) => a.infos))] }
  }

  now(): Promise<Instant> {
    return this.ask('query', { query: this.q.expr, time: this.q.end / 1000, limit: most })
  }

  private async range(expr: string, earlier = 0, said = this.said): Promise<Series[]> {
    const { end, step } = this.q
    const params = { query: expr, start: (firstStep(this.q) - earlier) / 1000, end: (end - earlier) / 1000, step: step / 1000, limit: most }
    return (await this.ask<{ result: Series[] }>('query_range', params, said)).result
  }

  /** all are the answers of several expressions. Where functions have taken the metric's name away, the expression stands for it. */
  private async all(exprs: string[], earlier = 0, said = this.said): Promise<Series[]> {
    const found = await Promise.all(exprs.map((e) => this.range(e, earlier, said)))
    return exprs.length === 1 ? found[0]! : found.flatMap((list, i) => list.map((s) => ({ ...s, metric: { __name__: exprs[i]!, ...s.metric } })))
  }

  async drawn(): Promise<Drawn> {
    const { expr, draw, start, end } = this.q
    const condition = compared(expr)
    const what = draw === 'written' ? undefined : condition
    const shown = what?.shown ?? [expr]
    const exemplars = this.q.exemplars ? this.ask<Exemplar[]>('query_exemplars', { query: expr, start: start / 1000, end: end / 1000 }) : undefined
    const yesterday = this.q.yesterday ? this.all(shown, day) : undefined
    const limits = (what?.limits ?? []).map(async ({ op, value, expr }): Promise<Limit> => ({ op, value, series: expr === undefined ? undefined : await this.range(expr) }))
    const said: Answer<unknown>[] = []
    const [hits, series] = await Promise.all([what && this.range(expr), this.all(shown, 0, said)])
    const isHit = alike(hits ?? [], series)
    // Beyond a threshold is not enough: after "and" and "unless" there may be another condition. Of too many series not all hits are known.
    const marked = (all: Series[]) => (hits && hits.length < most ? all.map((s) => ({ ...s, holds: isHit.times(s) })) : all)
    const result: Drawn = { series: marked(series), returned: hits ?? series, limits: await Promise.all(limits), yesterday: await yesterday, exemplars: await exemplars }
    const holds = hits ?? (condition ? series : [])
    if (holds.length) result.last = Math.max(...holds.map((s) => (s.values ?? s.histograms)!.at(-1)![0])) * 1000
    if (!hits?.length || draw === 'all') {
      this.said.push(...said)
      return result
    }
    if (series.length < most) this.said.push(...said)
    else result.series = marked(await this.all(shown.map((s) => this.whereHit(s, isHit.names))))
    result.series = result.series.filter(isHit)
    result.yesterday = result.yesterday?.filter(isHit)
    return result
  }

  /** whereHit selects at the node the series for which the comparison is true at some time, since there are too many to ask for all. */
  private whereHit(shown: string, names: string[]): string {
    const { expr, start, end, step } = this.q
    return `(${shown}\n) and on (${names.join(', ')}) last_over_time((${expr}\n)[${end - start + step}ms:${step}ms] @ ${end / 1000})`
  }
}

/** alike tells series that have the labels of one of the others, as far as they know them. The answer of a comparison may have fewer labels, or some of its other side. */
export function alike(others: Series[], series: Series[]): ((s: Series) => boolean) & { names: string[]; times: (s: Series) => Set<number> } {
  const known = new Set(series.flatMap((s) => Object.keys(s.metric)))
  const names = [...new Set(others.flatMap((s) => Object.keys(s.metric)))].filter((n) => n !== '__name__' && known.has(n))
  const keep = (metric: Labels) => keyOf(Object.fromEntries(names.filter((n) => metric[n]).map((n) => [n, metric[n]!])))
  const all = new Map<string, Set<number>>()
  for (const s of others) {
    const key = keep(s.metric)
    const times = all.get(key) ?? new Set()
    for (const [t] of s.values ?? s.histograms ?? []) times.add(t)
    all.set(key, times)
  }
  return Object.assign((s: Series) => all.has(keep(s.metric)), { names, times: (s: Series) => all.get(keep(s.metric)) ?? new Set<number>() })
}

interface State extends Omit<Running, 'superseded'> {
  /** Identifies the question whose error this is. */
  failed?: string
}

/** failure is the state after a question has failed. Only a result of the same question may stay beside its error. */
function failure(q: Question, error: Error, { result }: State): State {
  const stays = result && identify(result.question) === identify(q) && !isDenied(error)
  if (!stays) return { error, failed: identify(q), over: true }
  // If only the graph has failed, the values that came before it are current.
  return { error, failed: identify(q), over: true, result: { ...result, pending: false }, outdated: result.question !== q }
}

/** useRun asks whenever the question or the attempt changes. That cancels what is still under way, also at the node, and so does stop. */
export function useRun(q: Question | undefined, attempt: number): Running & { stop(): void } {
  const [state, set] = useState<State>({})
  const cancel = useRef<() => void>(undefined)
  // The node works while the page is drawn, and the editor made.
  useLayoutEffect(() => {
    if (!q) return set({})
    const control = new AbortController()
    const update = (change: (s: State) => State) => control.signal.aborted || set(change)
    const timer = setTimeout(() => update((s) => ({ ...s, slow: true })), noticed)
    const end = () => {
      clearTimeout(timer)
      control.abort()
    }
    const fail = (error: Error) => {
      update((s) => failure(q, error, s))
      end()
    }
    cancel.current = () => fail(new Error('The query was cancelled.'))

    const run = async () => {
      const at = Date.now()
      const query = new Query(q, control.signal)
      const now = query.now()
      const drawn = kindOf(q.expr) === 'other' ? query.drawn() : undefined
      drawn?.catch(() => {}) // It is waited for below, unless the other fails.
      const values = { question: q, at, now: await now, ...query.remarks() }

      // The values of another expression don't wait for its graph.
      const isShown = ({ result }: State) => result?.question.expr === q.expr && result.question.region === q.region
      if (drawn) update((s) => (isShown(s) ? s : { slow: s.slow, result: { ...values, pending: true } }))
      const graph = await drawn
      update(() => ({ result: { ...values, graph, ...query.remarks() }, over: true }))
      end()
    }
    run().catch(fail)
    return end
  }, [JSON.stringify(q), attempt])

  const id = q && identify(q)
  const { result, outdated, error, failed, slow, over } = state
  const answers = result && identify(result.question) === id
  return {
    ...(answers ? { result, outdated } : { superseded: q && result }),
    error: failed === id ? error : undefined,
    slow,
    over,
    stop: () => cancel.current?.(),
  }
}
