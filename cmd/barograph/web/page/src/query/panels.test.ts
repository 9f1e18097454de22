import { expect, test } from 'vitest'
import { first, readPanels, stepOf, unreadable, writePanels } from './panels'

const read = (link: string) => readPanels(new URLSearchParams(link))
const end = Date.UTC(2026, 10, 22, 21, 4, 5)

test('links of all versions of Prometheus', () => {
  expect(read('')).toEqual([])
  expect(read('g0.expr=up+%3D%3D+0&g0.tab=1')).toEqual([{ ...first, expr: 'up == 0', alert: true }])
  expect(read('g0.range_input=2h&g0.end_input=2026-11-22+21:04:05&g0.step_input=30&g0.stacked=1&g0.expr=up&g0.tab=0&g1.expr=x&g3.expr=y')).toEqual([
    { ...first, expr: 'up', range: 7200e3, end, step: 30e3, mode: 'stacked' },
    { ...first, expr: 'x' },
  ])
  expect(read('g0.expr=up&g0.show_tree=0&g0.tab=table&g0.moment_input=2026-11-22 21:04:05&g0.range_input=1d&g0.res_type=custom&g0.res_step=0.5&g0.display_mode=heatmap&g0.y_axis_min=0&g0.show_exemplars=1')).toEqual([
    { ...first, expr: 'up', range: 86400e3, end, step: 500, mode: 'heatmap', floor: 0, exemplars: true },
  ])
  expect(read('g0.expr=up&g0.step_input=30&g0.res_type=auto&g0.res_density=medium&g0.range_input=nonsense&g0.end_input=x&g0.y_axis_min=')).toEqual([{ ...first, expr: 'up' }])
})

test('a link holds everything', () => {
  const all = [
    { ...first, expr: 'rate(x{a="b&c"}[5m])\n/ 2' },
    { ...first, expr: 'x', only: ['x{a="1,2"}', '{}'], sort: '-max' },
    { ...first, expr: 'x', hide: ['x'] },
    { expr: 'y', range: 5400e3, end, step: 15e3, mode: 'stacked' as const, floor: -1.5, unit: 'bytes', region: 'a,b', exemplars: true, yesterday: true, draw: 'all' as const, explain: true, live: true, alert: true },
  ]
  expect(readPanels(writePanels(all))).toEqual(all)
})

test('a range has 240 steps of at least a second', () => {
  expect([60e3, 3600e3, 86400e3].map((range) => stepOf({ ...first, range }))).toEqual([1000, 15e3, 360e3])
  expect(stepOf({ ...first, step: 100 })).toBe(100)
})

test('times that a link gets wrong are named', () => {
  const link = 'g0.expr=up&g0.end_input=2026-11-31+10:00:00&g0.step_input=&g1.expr=x&g1.range_input=abc&g1.res_step=30&g1.moment_input=x'
  expect(unreadable(new URLSearchParams(link))).toEqual(['g0.end_input=2026-11-31 10:00:00', 'g1.range_input=abc'])
})
