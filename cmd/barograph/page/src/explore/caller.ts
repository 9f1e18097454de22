/** Caller has the fields that say where a query comes from. */
export interface Caller {
  user?: string
  person?: string
  dashboard?: string
  panel?: string
  client?: string
  for?: string
  rule: boolean
}

export function describeCaller(q: Caller): string {
  const origin = q.rule ? 'rule evaluation' : q.for ? `on behalf of node ${q.for}` : q.client
  return [q.user, q.person, q.dashboard && `dashboard ${q.dashboard}`, q.panel && `panel ${q.panel}`, origin].filter(Boolean).join(', ')
}
