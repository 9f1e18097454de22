/** Caller has the fields that say where a query comes from. */
export interface Caller {
  user?: string
  person?: string
  dashboard?: string
  panel?: string
  grafanaRule?: string
  client?: string
  for?: string
  rule: boolean
}

export function describeCaller(q: Caller): string {
  const origin = q.rule ? 'rule evaluation' : q.for ? `on behalf of node ${q.for}` : q.client
  const grafana = [
    q.grafanaRule && `Grafana rule ${q.grafanaRule}`,
    q.dashboard && `dashboard ${q.dashboard}`,
    q.panel && `panel ${q.panel}`,
  ]
  return [q.user, q.person, ...grafana, origin].filter(Boolean).join(', ')
}
