import { useAsk } from '../app/asked'
import { certaintyOf, Failure, Remarks } from '../app/parts'
import { may, user } from '../app/user'
import { ActiveSites } from '../cluster/active'
import { useNodes } from '../cluster/living'
import { roleOf } from '../cluster/sites'
import { StandbyFacts } from '../cluster/standby'
import { Card, Certainty } from '../ui/card'
import type { Figures } from './figures'
import { Graphs } from './graphs'
import { FailingTargets, FiringAlerts, LargestMetrics, Limits, NodeList, ProblemList } from './lists'
import './overview.css'
import { GetStarted, useFresh } from './start'
import { Stats } from './stats'

const refreshInterval = 5000

/** Overview is the start page. Its figures come from status endpoints, and only its graphs need stored samples. */
export function Overview() {
  const asked = useAsk<Figures>('api/v1/status/overview', {}, refreshInterval)
  const { data: figures, error, warnings } = asked
  const askedNodes = useNodes(refreshInterval)
  const nodes = askedNodes.data
  const fresh = useFresh(figures)
  const seesCluster = may('api/v1/status/nodes')
  const standby = user.site?.standby
  const following = nodes?.copy
  return (
    <div class="stack">
      <Failure error={error} />
      <Remarks warnings={warnings} />
      <Certainty value={certaintyOf(asked)}>
        <Stats figures={figures} nodes={nodes} />
      </Certainty>
      {fresh && <GetStarted />}
      {(fresh !== undefined || error) && (
        <div class="overview-body">
          {seesCluster && <Graphs nodes={askedNodes} />}
          <div class={`overview-cards ${seesCluster ? '' : 'scoped'}`}>
            <ActiveSites following={following} />
            {following && roleOf(following) === 'standby' && (
              <Card title="This standby">
                <StandbyFacts following={following} />
              </Card>
            )}
            <Certainty value={certaintyOf(asked)}>
              {figures && (!fresh || figures.alerts.firing > 0) && !standby && <FiringAlerts figures={figures} />}
              {figures?.targets && !fresh && !standby && <FailingTargets targets={figures.targets} />}
            </Certainty>
            {seesCluster ? <NodeList asked={askedNodes} /> : <LargestMetrics />}
            <ProblemList />
            {(user.scope || Object.values(user.limits ?? {}).some(Boolean)) && <Limits />}
          </div>
        </div>
      )}
    </div>
  )
}
