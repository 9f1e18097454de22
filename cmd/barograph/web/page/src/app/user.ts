import { ask, Refusal, requestHeaders } from './api'
import { Setting } from './settings'

/** Site says which installation the page belongs to. A standalone node has no cluster. */
export interface Site {
  cluster?: string
  node: string
  region: string
  standby?: boolean
  /** It is set at the secondary of two active sites. */
  secondary?: boolean
}

/** User is the caller, as api/v1/status/user describes it. The fields from name on are only set if access control is enabled. */
export interface User {
  enabled: boolean
  /** It is missing for callers without any role. */
  site?: Site
  /** The regions that the user may query, this one first. It is missing if there is no choice. */
  regions?: string[]
  /** How long raw samples are kept, and the downsampled tiers after them, finest first. */
  retention?: { rawSeconds: number; tiers?: { resolutionSeconds: number; seconds: number }[] }
  /** Where browsers reach Alertmanager, without a trailing slash. */
  alertmanagerUrl?: string
  /** Set if the node has the built-in Alertmanager. */
  notifies?: boolean
  /** Set if the node was started with --web.enable-admin-api. */
  adminApi?: boolean
  name?: string
  roles?: string[]
  /** A selector. It is empty if the user sees all series. */
  scope?: string
  tenant?: string
  /** The tenants that the user may choose from. */
  tenants?: string[]
  limits?: { active_series?: number; samples_per_second?: number; concurrent_queries?: number }
  /** The routes that the user may call, such as "GET /api/v1/query". */
  routes?: string[]
  /** Why the node does not accept the browser's credentials. */
  refused?: string
}

/** user does not change after loadUser, which ends before anything is rendered. */
export let user: User = { enabled: false }

/** lastTenant is the tenant that was last chosen in this browser. It takes effect when the page loads. */
export const lastTenant = new Setting('tenant', '')

const request = async () => (await ask<User>('api/v1/status/user')).data ?? { enabled: false }

/**
 * loadUser asks who the caller is. It has no timeout, since the browser may be prompting for a password. If the node cannot say,
 * nothing is hidden: the node checks each request anyway.
 */
export async function loadUser() {
  try {
    user = await request()
    const tenant = user.tenants?.find((t) => t === lastTenant.get()) ?? user.tenants?.[0]
    if (tenant && !user.tenant) {
      requestHeaders.set('X-Scope-OrgID', tenant)
      user = await request()
    }
  } catch (e) {
    user = e instanceof Refusal && e.status === 401 ? { enabled: true, refused: e.message } : { enabled: false }
  }
}

/** may reports whether the user may call a path, which is relative as for ask. */
export const may = (path: string, method = 'GET'): boolean => !user.enabled || !!user.routes?.includes(`${method} /${path}`)

/** ifAllowed returns the path for useAsk, or nothing if the user may not call it. */
export const ifAllowed = (path: string): string | undefined => (may(path) ? path : undefined)

/** inCluster returns a list with the item, or an empty one on a standalone node. */
export const inCluster = <T>(item: T): T[] => (user.site && !user.site.cluster ? [] : [item])
