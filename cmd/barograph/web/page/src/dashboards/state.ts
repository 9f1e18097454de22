// Keeps a dashboard's variables and time range in step with the URL and the clock.
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'
import { type Answer, ask } from '../app/api'
import { go } from '../app/place'
import { useSetting, utc } from '../app/settings'
import { constant, type Scope, verbatim } from './interpolate'
import type { Dashboard } from './model'
import { builtIns, type Context, defaultStep } from './queries'
import { Queue } from './queue'
import { readInterval, readPeriod, roundInterval } from './times'
import { type Choice, type Lookup, resolve } from './variables'

/** A browser opens six connections to a node, and the rest of the page needs some of them. */
export const requests = new Queue(4)

const minRefresh = 5000
const maxRefresh = 86400e3
const fallbackRange = 3600e3

export type Changes = Record<string, string | string[] | undefined>

/** changed returns a copy of the parameters in which some are replaced or removed. */
export function changed(params: URLSearchParams, changes: Changes): URLSearchParams {
  const next = new URLSearchParams(params)
  for (const [name, values] of Object.entries(changes)) {
    next.delete(name)
    for (const value of [values ?? []].flat()) next.append(name, value)
  }
  return next
}

/** variableParams returns the parameters that give another dashboard the same variable values. */
export const variableParams = (choices: Choice[]): Changes =>
  Object.fromEntries(choices.filter((c) => !c.variable.hidden).map((c) => [`var-${c.variable.name}`, c.values]))

/** Resolved changes as a whole, so that a panel is never queried with a new time range and old variables. */
export interface Resolved {
  context: Context
  choices: Choice[]
  scope: Scope
  /** The warnings of the variables' requests. */
  warnings: string[]
  /** The parameters of the URL that it was resolved for. */
  link: string
  /** Identifies the time range, the region and the values of the variables. Unlike the context, it outlasts a refresh. */
  subject: string
}

/** Progress says how far Resolved lags behind the URL and the clock, while the variables are being queried. */
export interface Progress {
  /** That of Resolved, if it is what the URL asks for. Without it, no result is current. */
  subject?: string
  refreshing: boolean
}

export function useDashboard(dashboard: Dashboard, uid: string, params: URLSearchParams, scrapeInterval: number) {
  const inUTC = useSetting(utc)
  const [refreshes, setRefreshes] = useState(0)
  const [resolved, setResolved] = useState<Resolved>()
  const lastChanged = useRef<string | undefined>(undefined)
  const resolving = useRef(false)

  const [from, to, region] = [params.get('from') || dashboard.from, params.get('to') || dashboard.to, params.get('region') || undefined]
  const variables = JSON.stringify([...params].filter(([name]) => name.startsWith('var-')))
  const link = JSON.stringify([from, to, region, inUTC, variables])
  const { context, validRange } = useMemo(() => {
    const now = Date.now()
    const period = readPeriod(from, to, now, inUTC)
    const context = { period: period ?? { from: now - fallbackRange, to: now }, now, utc: inUTC, scrapeInterval, region }
    return { context, validRange: !!period }
  }, [from, to, region, inUTC, scrapeInterval, refreshes])
  // The options stay the same while the user only chooses among them.
  const cache = useMemo(() => new Map<string, Answer<unknown>>(), [context])

  useLayoutEffect(() => {
    const control = new AbortController()
    const { signal } = control
    const warnings = new Set<string>()
    const lookup: Lookup = async (path, query) => {
      const key = JSON.stringify([path, query])
      const answer = cache.get(key) ?? (await requests.run(signal, () => ask(path, { ...query, region }, { signal })))
      cache.set(key, answer)
      for (const warning of answer.warnings) warnings.add(warning)
      return answer.data
    }
    const { period } = context
    const scope = new Map(builtIns(period, Math.max(defaultStep, roundInterval(period, 240)), scrapeInterval))
    scope.set('__dashboard', constant(dashboard.title || uid))
    resolving.current = true
    void resolve(dashboard.variables, { period, scope, params, changed: lastChanged.current, lookup }).then((result) => {
      if (signal.aborted) return
      resolving.current = false
      const linked = { __url_time_range: { from, to }, __all_variables: variableParams(result.choices) }
      const parts = Object.entries(linked).map(([name, all]) => [name, verbatim(changed(new URLSearchParams(), all).toString())] as const)
      const subject = JSON.stringify([from, to, region, inUTC, result.choices.map((c) => c.values)])
      setResolved({ context, choices: result.choices, scope: new Map([...result.scope, ...parts]), warnings: [...warnings], link, subject })
      if (lastChanged.current === undefined) return
      lastChanged.current = undefined
      const current = new URLSearchParams(location.search)
      const dropped = result.choices
        .map((c) => [`var-${c.variable.name}`, c.values] as const)
        .filter(([name, values]) => current.has(name) && String(current.getAll(name)) !== String(values))
      if (dropped.length) go('dashboards', changed(current, Object.fromEntries(dropped)), true)
    })
    return () => control.abort()
  }, [dashboard, context, variables])

  const refresh = () => setRefreshes((n) => n + 1)
  const interval = readInterval(params.get('refresh') ?? dashboard.refresh)
  const every = interval && Math.min(maxRefresh, Math.max(minRefresh, interval))
  useEffect(() => {
    if (!every) return
    // A refresh would cancel the queries that are still running, and a slow dashboard would never be complete.
    const tick = () => document.hidden || requests.busy || resolving.current || refresh()
    const timer = setInterval(tick, every)
    document.addEventListener('visibilitychange', tick)
    return () => {
      clearInterval(timer)
      document.removeEventListener('visibilitychange', tick)
    }
  }, [every])

  const choose = (name: string, values: string[]) => {
    lastChanged.current = name
    go('dashboards', changed(params, { [`var-${name}`]: values }))
  }
  const progress: Progress = { subject: resolved?.link === link ? resolved.subject : undefined, refreshing: resolved?.context !== context }
  return { from, to, context, validRange, resolved, progress, every, refresh, choose }
}
