import type { ComponentType } from 'preact'
import { may, user } from './app/user'
import { Cluster } from './cluster/cluster'
import { Problems } from './cluster/problems'
import { Replication } from './cluster/replication'
import { Dashboards } from './dashboards/dashboards'
import { Cardinality } from './explore/cardinality'
import { Metrics } from './explore/metrics'
import { Queries } from './explore/queries'
import { Notifications } from './notifications/notifications'
import { Routing } from './notifications/routing'
import { Silences } from './notifications/silences'
import { Overview } from './overview/overview'
import { Pushes } from './pushes/pushes'
import { Query } from './query/query'
import { Alerts } from './rules/alerts'
import { Backtest } from './rules/backtest'
import { Rules } from './rules/rules'
import { Configuration } from './status/configuration'
import { Flags } from './status/flags'
import { Status } from './status/status'
import { Discovery } from './targets/discovery'
import { Targets } from './targets/targets'

/** Page is a view with its own URL. */
export interface Page {
  /** Its paths, including those of Prometheus' pages. Links use the first. The server has the same list, in page.go. */
  names: string[]
  title: string
  show: ComponentType
  /** The page is hidden from users who may not call this path. */
  needs: string
}

/** Section is an entry of the top bar. Its pages are tabs. */
export interface Section {
  title: string
  pages: Page[]
}

const query: Page = { names: ['query', 'graph'], title: 'Query', show: Query, needs: 'api/v1/query' }

const sections: Section[] = [
  { title: 'Overview', pages: [{ names: ['overview', ''], title: 'Overview', show: Overview, needs: 'api/v1/status/overview' }] },
  {
    title: 'Explore',
    pages: [
      query,
      { names: ['explore'], title: 'Metrics', show: Metrics, needs: 'api/v1/metadata' },
      { names: ['tsdb-status'], title: 'Cardinality', show: Cardinality, needs: 'api/v1/status/tsdb' },
      { names: ['queries'], title: 'Running queries', show: Queries, needs: 'api/v1/status/active_queries' },
    ],
  },
  { title: 'Dashboards', pages: [{ names: ['dashboards'], title: 'Dashboards', show: Dashboards, needs: 'api/v1/dashboards' }] },
  {
    title: 'Alerts',
    pages: [
      { names: ['alerts'], title: 'Alerts', show: Alerts, needs: 'api/v1/rules' },
      { names: ['notifications'], title: 'Notifications', show: Notifications, needs: 'api/v2/alerts' },
      { names: ['silences'], title: 'Silences', show: Silences, needs: 'api/v2/alerts' },
      { names: ['routing'], title: 'Routing', show: Routing, needs: 'api/v2/routes' },
      { names: ['rules'], title: 'Rules', show: Rules, needs: 'api/v1/rules' },
      { names: ['backtest'], title: 'Backtest', show: Backtest, needs: 'api/v1/rules' },
    ],
  },
  {
    title: 'Sources',
    pages: [
      { names: ['targets'], title: 'Targets', show: Targets, needs: 'api/v1/targets' },
      { names: ['service-discovery'], title: 'Discovery', show: Discovery, needs: 'api/v1/targets' },
      { names: ['pushed-groups'], title: 'Pushed groups', show: Pushes, needs: 'api/v1/pushed_groups' },
    ],
  },
  {
    title: 'Cluster',
    pages: [
      { names: ['cluster'], title: 'Nodes', show: Cluster, needs: 'api/v1/status/nodes' },
      { names: ['replication'], title: 'Replication', show: Replication, needs: 'api/v1/status/replication' },
      { names: ['problems'], title: 'Problems', show: Problems, needs: 'api/v1/status/problems' },
      { names: ['status', 'alertmanager-discovery'], title: 'Status', show: Status, needs: 'api/v1/status/buildinfo' },
      { names: ['config'], title: 'Configuration', show: Configuration, needs: 'api/v1/status/config' },
      { names: ['flags'], title: 'Flags', show: Flags, needs: 'api/v1/status/flags' },
    ],
  },
]

/** pageAt returns the page at a path. Links to the root with the parameters of an expression lead to the query page. */
export function pageAt(name: string, params = new URLSearchParams()): Page | undefined {
  if (name === '' && [...params.keys()].some((key) => /^g\d+\./.test(key))) return query
  return sections.flatMap((s) => s.pages).find((p) => p.names.includes(name))
}

/** allowedSections returns the sections with the pages that the user may see. One with a single page has no tabs, and takes its title. */
export function allowedSections(): Section[] {
  return sections.flatMap((s) => {
    const pages = s.pages.filter((p) => may(p.needs) && (user.notifies || !p.needs.startsWith('api/v2/')))
    return pages[0] ? [{ title: pages.length > 1 ? s.title : pages[0].title, pages }] : []
  })
}
