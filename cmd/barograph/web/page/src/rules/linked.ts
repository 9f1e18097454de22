import type { Alert, Group, Rule } from './groups'

/** Linked is a rule that the link of an alert leads to, and that alert if it is active. */
export interface Linked {
  group: Group
  rule: Rule
  alert?: Alert
}

const squeezed = (expr: string) => expr.replace(/\s+/g, '')

/**
 * findLinked returns the rule that has the alert of a link, or else all rules with the link's expression. Another alert never stands in
 * for the linked one, even if it is the only one: the linked one may have resolved.
 */
export function findLinked(groups: Group[], expr: string, linkId?: string): Linked[] {
  const all = groups.flatMap((group) =>
    group.rules.map((rule): Linked => ({ group, rule, alert: linkId ? rule.alerts?.find((a) => a.linkId === linkId) : undefined })),
  )
  const withExpr = all.filter(({ rule }) => squeezed(rule.query) === squeezed(expr))

  // The expression may have been edited since the link was sent, and users with a scope do not see that of a central rule.
  const exact = withExpr.find((l) => l.alert) ?? all.find((l) => l.alert)
  return exact ? [exact] : withExpr
}
