import type { ComponentType } from 'preact'
import { Cluster } from './cluster/cluster'
import { Problems } from './cluster/problems'
import { Cardinality } from './explore/cardinality'
import { Metrics } from './explore/metrics'
import { Queries } from './explore/queries'
import { Query } from './query/query'
import { Alerts } from './rules/alerts'
import { Rules } from './rules/rules'
import { Configuration } from './status/configuration'
import { Flags } from './status/flags'
import { Status } from './status/status'
import { Discovery } from './targets/discovery'
import { Targets } from './targets/targets'

/** Page is one of those that the head of the page lists. */
export interface Page {
  /** Its addresses, the first for links: those of Prometheus' pages where there are such. The server has the same list, in page.go. */
  names: string[]
  title: string
  show: ComponentType
  /** The page is hidden from users who may not call this path. */
  needs: string
}

export const pages: Page[] = [
  { names: ['query', '', 'graph'], title: 'Query', show: Query, needs: 'api/v1/query' },
  { names: ['alerts'], title: 'Alerts', show: Alerts, needs: 'api/v1/rules' },
  { names: ['rules'], title: 'Rules', show: Rules, needs: 'api/v1/rules' },
  { names: ['targets'], title: 'Targets', show: Targets, needs: 'api/v1/targets' },
  { names: ['service-discovery'], title: 'Discovery', show: Discovery, needs: 'api/v1/targets' },
  { names: ['problems'], title: 'Problems', show: Problems, needs: 'api/v1/status/problems' },
  { names: ['cluster'], title: 'Cluster', show: Cluster, needs: 'api/v1/status/nodes' },
  { names: ['explore'], title: 'Metrics', show: Metrics, needs: 'api/v1/metadata' },
  { names: ['tsdb-status'], title: 'Cardinality', show: Cardinality, needs: 'api/v1/status/tsdb' },
  { names: ['queries'], title: 'Running queries', show: Queries, needs: 'api/v1/status/active_queries' },
  { names: ['config'], title: 'Configuration', show: Configuration, needs: 'api/v1/status/config' },
  { names: ['flags'], title: 'Flags', show: Flags, needs: 'api/v1/status/flags' },
  { names: ['status', 'alertmanager-discovery'], title: 'Status', show: Status, needs: 'api/v1/status/buildinfo' },
]
