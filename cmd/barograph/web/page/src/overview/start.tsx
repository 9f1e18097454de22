import { useAsk } from '../app/asked'
import { hrefTo } from '../app/place'
import { may, user } from '../app/user'
import { nodeUrl, Snippet } from '../status/snippet'
import { scrapeExample } from '../targets/targets'
import { Card } from '../ui/card'
import type { Figures } from './figures'

// With more series than these, a cluster has more than its own metrics, and needs no search to find out.
const maxOwnSeries = 20_000
const refreshInterval = 10_000

/** useFresh reports whether nothing but the nodes' own metrics is stored, and nothing is scraped. It is undefined until that is known. */
export function useFresh(figures?: Figures): boolean | undefined {
  const { up = 0, down = 0, unknown = 0 } = figures?.targets ?? {}
  const possible = !!figures && !user.site?.standby && up + down + unknown === 0 && (figures.activeSeries ?? Infinity) < maxOwnSeries
  const params = { 'match[]': '{__name__!~"|ALERTS.*",job!="barograph"}', limit: 1 }
  const { data, error, warnings } = useAsk<string[]>(possible ? 'api/v1/label/__name__/values' : undefined, params, refreshInterval)
  if (!possible) return figures && false
  return data ? data.length === 0 && !warnings?.length : error && false
}

/** GetStarted has the next steps for a new node, or for a user whose scope is still empty. */
export function GetStarted() {
  const credentials =
    user.enabled && user.name !== 'anonymous'
      ? `\n    basic_auth:\n      username: ${JSON.stringify(user.name)}\n      password_file: token`
      : ''
  return (
    <Card title="Get started">
      <p class="dim">{user.scope ? 'There is no data in your scope yet.' : 'Barograph is running, and is ready for your data.'}</p>
      <ul class="overview-steps grid">
        <li>
          <h3>Send data</h3>
          <p>Add this to the configuration of Prometheus or of an agent. OTLP and Pushgateway clients work too.</p>
          <Snippet text={`remote_write:\n  - url: ${nodeUrl}/api/v1/write${credentials}`} label="the remote write configuration" />
        </li>
        {may('api/v1/targets') && (
          <li>
            <h3>Or scrape targets</h3>
            <p>
              Start the node with <code>--config.file</code> and your <code>prometheus.yml</code>, or with a file like this.
            </p>
            <Snippet text={scrapeExample} label="the scrape configuration" />
          </li>
        )}
        <li>
          <h3>Look around</h3>
          <p>
            {user.scope
              ? 'Your data can be queried as soon as it arrives.'
              : 'Dashboards for machines, Flink and Barograph itself are built in. Grafana can use this node as a Prometheus data source.'}
          </p>
          <div class="row">
            <a class="button main" href={hrefTo('dashboards')}>
              Open dashboards
            </a>
            <a class="button" href={hrefTo('query', { 'g0.expr': 'up' })}>
              Run a query
            </a>
          </div>
        </li>
      </ul>
    </Card>
  )
}
