// Decides where a link from a dashboard file may lead.
import { inURL, type Names } from './interpolate'

/** safeURL returns the URL if it is relative or uses HTTP, and nothing if a browser would do anything else with it. */
export function safeURL(url: string): string | undefined {
  try {
    return url.trim() && /^https?:$/.test(new URL(url, 'http://relative.invalid/').protocol) ? url : undefined
  } catch {
    return undefined
  }
}

/** isOutside reports whether a safe URL names a host. */
export const isOutside = (url: string): boolean => new URL(url, 'http://relative.invalid/').origin !== 'http://relative.invalid'

/** localURL turns a link to another dashboard in Grafana, such as /d/uid/title?var-a=b, into a link to that dashboard here. */
function localURL(url: string, region?: string | null): string {
  const [, uid, query] = /^(?:\.*\/)*d\/([\w-]+)[^?]*(?:\?(.*))?$/s.exec(url) ?? []
  return uid ? `dashboards?uid=${uid}${region ? `&region=${encodeURIComponent(region)}` : ''}${query ? `&${query}` : ''}` : url
}

/** urlOf fills in a link. It returns nothing if the result is not safe. */
export const urlOf = (template: string, scope: Names, region?: string | null): string | undefined =>
  safeURL(localURL(inURL(template, scope), region))
