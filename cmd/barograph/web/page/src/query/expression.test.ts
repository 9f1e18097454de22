import { expect, test } from 'vitest'
import { compared, filtered, kindOf, ordered } from './expression'

test('a rule is taken apart into what it looks at and its threshold', () => {
  const cases: [string, string | string[], ...string[]][] = [
    ['up == 0', 'up', '== 0'],
    ['(up{job="node"} == 0)', 'up{job="node"}', '== 0'],
    ['0.1 > free_bytes / size_bytes', 'free_bytes / size_bytes', '< 0.1'],
    ['predict_linear(node_filesystem_free_bytes[6h], 24 * 3600) < 0', 'predict_linear(node_filesystem_free_bytes[6h], 24 * 3600)', '< 0'],
    ['time() - last_success_seconds > 2 * 86400', 'time() - last_success_seconds', '> 172800'],
    ['age_seconds > 1h30m', 'age_seconds', '> 5400'],
    ['x > 0x10', 'x', '> 16'],
    ['x >= 1_000.5', 'x', '>= 1000.5'],
    ['x > -Inf', 'x', '> -Infinity'],
    ['x != -(2 ^ 3 + 7 % 4)', 'x', '!= -11'],
    ['x > 5 < 10', 'x', '> 5', '< 10'],
    ['x > 5 and x < 10', 'x', '> 5', '< 10'],
    ['x < 1 or x > 10', 'x', '< 1', '> 10'],
    ['count(up == 0) > 2', 'count(up == 0)', '> 2'],
    ['temperature > on (room) group_left () limit_celsius * 0.9 # The room decides.', 'temperature', '> limit_celsius * 0.9'],
    ['avail / size < 0.1 and on (instance, device) readonly == 0', 'avail / size', '< 0.1'],
    ['errors > 5 unless on () maintenance', 'errors', '> 5'],
    ['up == 0 or (up offset 10m unless up)', 'up', '== 0'],
    ['uptime <= 0 or (uptime offset 10m > 0 unless on (job) uptime)', 'uptime', '<= 0'],
    ['disk_full == 1 or wal_full == 1', ['disk_full', 'wal_full'], '== 1'],
    ['absent(up{job="node"})', 'up{job="node"}'],
    ['absent_over_time(up{job="node"}[5m])', 'up{job="node"}'],
    ['absent(up == 1)', 'up', '== 1'],
  ]
  for (const [expr, shown, ...limits] of cases) {
    const c = compared(expr)
    expect(c?.shown, expr).toEqual([shown].flat())
    expect(c?.limits.map((l) => `${l.op} ${l.expr ?? l.value}`), expr).toEqual(limits)
  }
  for (const expr of ['up', 'x > bool 5', '1 > bool 2', 'vector(1)', 'sum(x > 5)', 'a > 5 or b > 6', 'x >', '', 'x and y > 5', 'scalar(x)']) expect(compared(expr), expr).toBeUndefined()
})

// Every alert of our examples has a condition that can be drawn.
test('real rules', () => {
  const files = import.meta.glob<string>('../../../../../../docs/examples/*.alerts.yml', { query: '?raw', import: 'default', eager: true })
  let rules = 0
  for (const text of Object.values(files)) {
    for (const [, block, line] of text.matchAll(/^ +expr: (?:\|\n((?: {10}.*\n)+)|(.*)\n)/gm)) {
      rules++
      expect(compared((block ?? line)!), block ?? line).toBeDefined()
    }
  }
  expect(rules).toBeGreaterThan(30)
})

test('a click on a value adds a matcher where the label comes from', () => {
  const cases: [string, string][] = [
    ['up', 'up{job="a"}'],
    ['up{}', 'up{job="a"}'],
    ['{__name__="up"}', '{__name__="up", job="a"}'],
    ['{"my.metric", zone="b",}', '{"my.metric", zone="b", job="a"}'],
    ['up{job=~"a|b", zone="c"}', 'up{zone="c", job="a"}'],
    ['up{job="a"}', 'up{job="a"}'],
    ['sum by (job) (rate(hits[5m] offset 1h))', 'sum by (job) (rate(hits{job="a"}[5m] offset 1h))'],
    ['sum(hits) without (zone)', 'sum(hits{job="a"}) without (zone)'],
    ['topk(5, hits)', 'topk(5, hits{job="a"})'],
    ['histogram_quantile(0.9, sum by (le, job) (rate(t_bucket[5m])))', 'histogram_quantile(0.9, sum by (le, job) (rate(t_bucket{job="a"}[5m])))'],
    ['errors / hits > 0.1', 'errors{job="a"} / hits{job="a"} > 0.1'],
    ['errors / on (job) group_left () hits', 'errors{job="a"} / on (job) group_left () hits{job="a"}'],
    ['errors * on (instance) group_left (job) info', 'errors * on (instance) group_left (job) info{job="a"}'],
    ['errors * on (instance) group_left (version) info', 'errors{job="a"} * on (instance) group_left (version) info'],
    ['errors * ignoring (job) group_right () info', 'errors * ignoring (job) group_right () info{job="a"}'],
    ['errors > 5 and on (instance) up == 1', 'errors{job="a"} > 5 and on (instance) up == 1'],
    ['errors or hits', 'errors{job="a"} or hits{job="a"}'],
    ['max_over_time(rate(hits[1m])[1h:]) * scalar(factor)', 'max_over_time(rate(hits{job="a"}[1m])[1h:]) * scalar(factor)'],
    ['label_replace(hits, "zone", "$1", "instance", "(.).*")', 'label_replace(hits{job="a"}, "zone", "$1", "instance", "(.).*")'],
    ['-hits # "job"', '-hits{job="a"} # "job"'],
  ]
  for (const [expr, want] of cases) expect(filtered(expr, 'job', 'a', true), expr).toBe(want)
  for (const expr of ['sum(hits)', 'sum by (zone) (hits)', 'label_replace(hits, "job", "$1", "x", "(.*)")', 'count_values by (zone) ("job", hits)', 'absent(up)', 'errors / on (zone) hits', 'vector(1)', 'up{', '']) {
    expect(filtered(expr, 'job', 'a', true), expr).toBeUndefined()
  }
  expect(filtered('up{job=~"a|b"}', 'job', 'a', false)).toBe('up{job=~"a|b", job!="a"}')
  expect(filtered('up', 'a.b', 'say "x\\y"\n', true)).toBe('up{"a.b"="say \\"x\\\\y\\"\\n"}')
  expect(filtered('{job="x"}', '__name__', 'up', true)).toBe('{job="x", __name__="up"}')
  expect(filtered('up', '__name__', 'up', false)).toBeUndefined()
})

test('what can not be drawn', () => {
  expect(['up[5m]', '(up[5m] offset 1h)', 'up[1h:5m] @ end()', '"text"', 'up', 'rate(up[5m])'].map(kindOf)).toEqual(['range', 'range', 'range', 'string', 'other', 'other'])
})

test('answers that have an order of their own', () => {
  expect(['sort(x)', '(topk(5, x))', 'BOTTOMK(1, x)', 'sort_by_label(x, "a")'].map(ordered)).toEqual([true, true, true, true])
  expect(['x', 'sum(topk(5, x))', 'sort', 'x > 1', ''].map(ordered)).toEqual([false, false, false, false, false])
})
