// Runs a panel on made-up responses, for the tests of this folder.
import type { Instant, Labels } from '../query/answer'
import { contentOf } from './content'
import { display, scalesOf } from './display'
import { type Frame, rowsOf, type Styled } from './frames'
import { constant } from './interpolate'
import { at, type Json } from './json'
import type { Panel } from './model'
import { planOf } from './queries'
import { readDashboard } from './read'
import { framesOf } from './results'

export const panelOf = (json: unknown) => readDashboard({ panels: [json] }).rows[0]?.panels[0] as Panel

export const override = (id: string, options: unknown, properties: Json) => ({
  matcher: { id, options },
  properties: Object.entries(properties).map(([id, value]) => ({ id, value })),
})

export const instant = (...samples: [Labels, number][]): Instant => ({
  resultType: 'vector',
  result: samples.map(([metric, value]) => ({ metric, value: [60, String(value)] })),
})

/** range has the values at 0, 15, 30, 45 and 60 seconds. */
export const range = (...series: [Labels, ...(number | null)[]][]): Instant => ({
  resultType: 'matrix',
  result: series.map(([metric, ...values]) => ({
    metric,
    values: values.flatMap((v, i): [number, string][] => (v === null ? [] : [[i * 15, String(v)]])),
  })),
})

const scope = new Map([['column', constant('job')]])

/** drawn gives the nth query of a panel the nth response. Unless the panel has queries, it gets one for each response. */
export function drawn(json: Json, ...responses: Instant[]) {
  const panel = panelOf({ targets: responses.map(() => ({ expr: 'm', legendFormat: '{{name}}' })), ...json })
  const plan = planOf(panel, scope, { period: { from: 0, to: 60e3 }, now: 60e3, utc: true, scrapeInterval: 15e3 })
  const results = plan.queries.flatMap((query, i) => framesOf(query, responses[i] ?? instant(), panel.type === 'heatmap'))
  return { panel, plan, scope, ...contentOf(results, panel, scope) }
}

/** tableOf writes the visible columns of a frame, without times. */
export function tableOf(frame: Frame<Styled> | undefined): string[] {
  if (!frame) return []
  const fields = frame.fields.filter((f) => f.type !== 'time' && !at(f.config, 'custom.hidden'))
  const scales = scalesOf(fields)
  const cells = (row: number) =>
    fields.map((f, i) => display(f.values[row] ?? null, f.config, scales[i] ?? { min: 0, max: 1 }, f.type).text)
  return [fields.map((f) => f.name), ...rowsOf(frame).map(cells)].map((row) => row.join('|'))
}
