import type { ComponentChildren } from 'preact'
import { Icon } from '../ui/icon'
import { type Spot, withData } from './fields'
import type { Styled } from './frames'
import { inText, type Names, type Scope } from './interpolate'
import { objects, text } from './json'
import type { Link } from './model'
import { isOutside, urlOf } from './urls'

/** hrefOf keeps the region that is being viewed in links to other dashboards. */
export const hrefOf = (template: string, scope: Names): string | undefined =>
  urlOf(template, scope, new URLSearchParams(location.search).get('region'))

/** attributesOf opens other sites in a new tab, and tells them nothing about this one. */
export const attributesOf = (href: string) => ({ href, target: isOutside(href) ? '_blank' : undefined, rel: 'noopener noreferrer' })

/** FileLink is a link from a dashboard file. It is plain text if its URL is neither relative nor HTTP. */
export function FileLink({ link, scope, more = '' }: { link: Link; scope: Scope; more?: string }) {
  const url = hrefOf(link.url ?? '', scope)
  const title = inText(link.title, scope)
  if (!url) return <span class="dim">{title}</span>
  const href = more ? url.replace(/#|$/, (hash) => `${url.includes('?') ? '&' : '?'}${more}${hash}`) : url
  return (
    <a {...attributesOf(href)}>
      {title} {isOutside(url) && <Icon name="external" />}
    </a>
  )
}

const maxLinks = 10

/** Linked makes the text of a value lead to its first data link. The other links, or all if there is no text, follow as icons. */
export function Linked({ spot, scope, children }: { spot: Spot & { field: Styled }; scope: Scope; children?: ComponentChildren }) {
  const names = withData(scope, spot)
  const links = objects(spot.field.config.links)
    .slice(0, maxLinks)
    .flatMap((link) => {
      const href = hrefOf(text(link.url), names)
      return href ? { ...attributesOf(href), title: inText(text(link.title), names) || undefined } : []
    })
  const first = children ? links.shift() : undefined
  return (
    <>
      {first ? <a {...first}>{children}</a> : children}
      {links.map((link) => (
        <a key={link.href} {...link} href={link.href} class="dash-link" aria-label={`${link.title ?? 'Link'}: ${spot.field.name}`}>
          <Icon name="external" />
        </a>
      ))}
    </>
  )
}
