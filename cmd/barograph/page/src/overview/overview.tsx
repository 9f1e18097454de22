import { useAsk } from '../app/asked'
import { Remarks } from '../app/parts'
import { may, user } from '../app/user'
import { ActiveSites } from '../cluster/active'
import { useNodes } from '../cluster/living'
import { roleOf } from '../cluster/sites'
import { StandbyFacts } from '../cluster/standby'
import { Card } from '../ui/card'
import type { Figures } from './figures'
import { Graphs } from './graphs'
import { FailingTargets, FiringAlerts, LargestMetrics, Limits, NodeList, ProblemList } from './lists'
import './overview.css'
import { GetStarted, useFresh } from './start'
import { Stats } from './stats'

const refreshInterval = 5000

/** Overview is the start page. Its figures come from status endpoints, and only its graphs need stored samples. */
export function Overview() {
  const { data: figures, error, warnings } = useAsk<Figures>('api/v1/status/overview', {}, refreshInterval)
  const nodes = useNodes(refreshInterval).data
  const fresh = useFresh(figures)
  const seesCluster = may('api/v1/status/nodes')
  const standby = user.site?.standby
  const following = nodes?.copy
  return (
    <div class="stack">
      {error && (
        <p role="alert" class="notice bad">
          {error.message}
        </p>
      )}
      <Remarks warnings={warnings} />
      <Stats figures={figures} nodes={nodes} />
      {fresh && <GetStarted />}
      {(fresh !== undefined || error) && (
        <div class="overview-body">
          {seesCluster && <Graphs nodes={nodes} />}
          <div class={`overview-cards ${seesCluster ? '' : 'scoped'}`}>
            <ActiveSites following={following} />
            {following && roleOf(following) === 'standby' && (
              <Card title="This standby">
                <StandbyFacts following={following} />
              </Card>
            )}
            {figures && (!fresh || figures.alerts.firing > 0) && !standby && <FiringAlerts figures={figures} />}
            {figures?.targets && !fresh && !standby && <FailingTargets targets={figures.targets} />}
            {seesCluster ? <NodeList nodes={nodes} /> : <LargestMetrics />}
            <ProblemList />
            {(user.scope || Object.values(user.limits ?? {}).some(Boolean)) && <Limits />}
          </div>
        </div>
      )}
    </div>
  )
}
