import { hrefTo } from '../app/place'
import { useSetting } from '../app/settings'
import { may, user } from '../app/user'
import { Card, EmptyState } from '../ui/card'
import { earlier } from './history'

type Example = [title: string, expr: string]

// Every node stores its own metrics, so these work on a new installation.
const ownExamples: Example[] = [
  ['Which targets are up?', 'up'],
  ['Memory of each process', 'process_resident_memory_bytes'],
  ['CPU cores in use, by job', 'sum by (job) (rate(process_cpu_seconds_total[5m]))'],
  ['Samples stored per second', 'sum by (instance) (rate(barograph_head_samples_appended_total[5m]))'],
  [
    'Barograph’s response time, 90th percentile',
    'histogram_quantile(0.9, sum by (le) (rate(barograph_http_request_duration_seconds_bucket[5m])))',
  ],
]

// A scope usually leaves those out.
const generalExamples: Example[] = [
  ['Which targets are up?', 'up'],
  ['Targets by job', 'count by (job) (up)'],
  ['The ten metrics with the most series', 'topk(10, count by (__name__) ({__name__!=""}))'],
]

const maxRecent = 20

/** Start is shown until there is an expression. It offers examples and recent queries. */
export function Start({ onRun }: { onRun(expr: string): void }) {
  const recent = useSetting(earlier).slice(0, maxRecent)
  const examples = user.scope ? generalExamples : ownExamples
  return (
    <div class="grid query-start">
      <Card title="Examples" actions={may('api/v1/metadata') && <a href={hrefTo('explore')}>Browse all metrics</a>}>
        <ul>
          {examples.map(([title, expr]) => (
            <li key={expr}>
              <button type="button" onClick={() => onRun(expr)}>
                {title}
                <code class="dim">{expr}</code>
              </button>
            </li>
          ))}
        </ul>
      </Card>
      <Card title="Recent queries">
        {recent.length ? (
          <ul>
            {recent.map((expr) => (
              <li key={expr}>
                <button type="button" title={expr} onClick={() => onRun(expr)}>
                  <code>{expr}</code>
                </button>
              </li>
            ))}
          </ul>
        ) : (
          <EmptyState icon="history" title="No queries yet.">
            The queries that you run are saved in this browser. Press the up arrow in the editor to recall them.
          </EmptyState>
        )}
      </Card>
    </div>
  )
}
