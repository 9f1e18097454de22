import { useEffect, useMemo, useState } from 'preact/hooks'
import { ask } from '../app/api'
import { Loaded } from '../app/parts'
import { bytes, count, seconds } from '../explore/amounts'
import { Card } from '../ui/card'
import { Icon } from '../ui/icon'
import { isIncomplete } from './answer'
import './explain.css'
import { useFollowing } from './following'
import { type Part, partsOf } from './parts'

interface Counted {
  series: number
  took: number
  /** There may be more series. */
  incomplete: boolean
}

interface Ask {
  node: string
  kind: 'planned' | 'hedge' | 'instead'
  result: 'answered' | 'failed' | 'discarded'
  error?: string
  took: number
  series: number
  samples: number
  bytesRead: number
  bytesSent: number
}

interface Expr {
  expr: string
  by: 'engine' | 'columns' | 'nodes'
  took?: number
  reads?: number[]
  inner?: Expr[]
}

interface Explanation {
  node: string
  took: number
  waited: number
  tree?: Expr
  reads: { number: number; selector: string; error?: string; unused?: boolean; parts: { shards: string; asks: Ask[] }[]; missing?: { shards: string; why: string }[] }[]
}

/** Explain shows how many series each part of an expression has, and how the query ran. Numbers are of one moment, which is the end of the graph. It needs another key for another expression, region or chosen end. */
export function Explain({ expr, region, at, onClose }: { expr: string; region?: string; at: number; onClose(): void }) {
  const parts = useMemo(() => partsOf(expr), [expr])
  const counted = useCounts(parts, at, region)
  const asked = useFollowing<{ explain: Explanation }>(parts.length ? 'api/v1/query' : undefined, { query: expr, region, explain: true, limit: 1 }, { time: at / 1000 })
  if (!parts.length) return null
  const close = (
    <button type="button" class="plain small" aria-label="Hide explanation" title="Hide explanation" onClick={onClose}>
      <Icon name="close" />
    </button>
  )
  return (
    <Card title="Explanation" class="explain" actions={close}>
      <table class="wide" aria-label="Parts of the expression">
        <thead>
          <tr>
            <th>Subexpression</th>
            <th class="number">Series</th>
            <th class="number">Time</th>
          </tr>
        </thead>
        <tbody>
          {parts.map((p, i) => {
            const found = counted.get(p.text)
            const c = found instanceof Error ? undefined : found
            return (
              <tr key={i} class={c?.series === 0 && !c.incomplete ? 'warn' : undefined}>
                <td style={{ paddingLeft: Math.min(p.depth, 12) * 12 + 'px' }}>
                  <code>{p.text}</code>
                </td>
                <td class="number">{p.count === undefined ? 'scalar' : found instanceof Error ? <span class="bad">{found.message}</span> : c && count(c.series) + (c.incomplete ? ' (incomplete)' : '')}</td>
                <td class="number dim">{c && seconds(c.took)}</td>
              </tr>
            )
          })}
        </tbody>
      </table>
      <Loaded asked={{ ...asked, warnings: [], infos: [] }}>{(data) => <HowItRan x={data.explain} />}</Loaded>
    </Card>
  )
}

/** useCounts counts the series of one part after the other, so that the node has one more query at a time. */
function useCounts(parts: Part[], at: number, region?: string): Map<string, Counted | Error> {
  const [all, set] = useState(new Map<string, Counted | Error>())
  useEffect(() => {
    const control = new AbortController()
    const run = async () => {
      const found = new Map<string, Counted | Error>()
      for (const p of parts) {
        if (!p.count || found.has(p.text)) continue
        try {
          const { data, warnings } = await ask<{ result: { value: [number, string] }[]; stats: { timings: { execTotalTime: number } } }>(
            'api/v1/query',
            { query: p.count, region, time: at / 1000, stats: 'true' },
            { signal: control.signal },
          )
          found.set(p.text, { series: Number(data.result[0]?.value[1] ?? 0), took: data.stats.timings.execTotalTime, incomplete: isIncomplete(warnings) })
        } catch (e) {
          found.set(p.text, e as Error)
        }
        if (control.signal.aborted) return
        set((last) => new Map([...last, ...found]))
      }
    }
    run()
    return () => control.abort()
  }, [parts, at, region])
  return all
}

const by = {
  engine: (node: string) => `evaluated on ${node}`,
  columns: (node: string) => `evaluated on ${node} (all cores)`,
  nodes: () => 'evaluated by each node for its own series, then merged',
}

const why = { planned: '', hedge: 'hedged request, because another node was slow', instead: 'retry, because another node failed' }

function HowItRan({ x }: { x: Explanation }) {
  const steps: { x: Expr; depth: number }[] = []
  const walk = (e: Expr, depth: number) => {
    steps.push({ x: e, depth })
    e.inner?.forEach((i) => walk(i, depth + 1))
  }
  if (x.tree) walk(x.tree, 0)
  const reads = x.reads.flatMap((r) => r.parts.flatMap((p) => p.asks.map((a) => ({ r, p, a }))))
  return (
    <>
      <h3>Execution</h3>
      <p class="dim">
        {x.node === 'this node' ? 'This node' : 'Node ' + x.node} answered in {seconds(x.took)}
        {x.waited > 0.001 && `, after ${seconds(x.waited)} in the queue`}.
      </p>
      <ul class="explain-steps">
        {steps.map(({ x: e, depth }, i) => (
          <li key={i} style={{ marginLeft: Math.min(depth, 12) * 12 + 'px' }}>
            <code>{e.expr}</code>{' '}
            <span class="dim">
              {by[e.by](x.node)}
              {!!e.took && ` in ${seconds(e.took)}`}
              {!!e.reads?.length && `, from read ${e.reads.join(', ')}`}
            </span>
          </li>
        ))}
      </ul>
      {x.reads.map((r) => r.missing?.map((m) => <p key={m.shards} class="notice warn">{`Read ${r.number} is missing shards ${m.shards}: ${m.why}`}</p>))}
      {!!reads.length && (
        <div class="scrolls" tabIndex={0} role="group" aria-label="Reads">
          <table class="wide" aria-label="What was read">
            <thead>
              <tr>
                <th class="number">Read</th>
                <th>Selector</th>
                <th>Node</th>
                <th class="number">Series</th>
                <th class="number">Samples</th>
                <th class="number">Bytes read</th>
                <th class="number">Bytes sent</th>
                <th class="number">Time</th>
                <th>Note</th>
              </tr>
            </thead>
            <tbody>
              {reads.map(({ r, a }, i) => (
                <tr key={i} class={a.result === 'failed' ? 'bad' : a.result === 'discarded' ? 'dim' : undefined}>
                  <td class="number">{r.number}</td>
                  <td>
                    <code>{r.selector}</code>
                  </td>
                  <td>{a.node}</td>
                  <td class="number">{count(a.series)}</td>
                  <td class="number">{count(a.samples)}</td>
                  <td class="number">{bytes(a.bytesRead)}</td>
                  <td class="number">{bytes(a.bytesSent)}</td>
                  <td class="number">{seconds(a.took)}</td>
                  <td>{[why[a.kind], a.result === 'discarded' ? 'not used' : a.error].filter(Boolean).join('; ')}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
    </>
  )
}
