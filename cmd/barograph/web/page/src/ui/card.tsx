import { type ComponentChildren, createContext } from 'preact'
import { useContext } from 'preact/hooks'
import { Icon, type IconName } from './icon'
import type { Tone } from './marks'

interface CardProps {
  title?: string
  /** Controls or links at the right of the title. */
  actions?: ComponentChildren
  class?: string
  children: ComponentChildren
}

/** Card is the surface that all content lies on. Cards are spaced by a parent with the class stack or grid. */
export function Card({ title, actions, class: extra = '', children }: CardProps) {
  return (
    <section class={`card ${extra}`} aria-label={title}>
      {(title || actions) && (
        <div class="card-head">
          {title && <h2>{title}</h2>}
          {actions && <div class="row">{actions}</div>}
        </div>
      )}
      {children}
    </section>
  )
}

interface StatProps {
  label: string
  value: ComponentChildren
  tone?: Tone
  /** Makes the whole card a link. */
  href?: string
  /** A line of detail, or a Meter. */
  children?: ComponentChildren
}

/** Stat is a card with one figure. */
export function Stat({ label, value, tone, href, children }: StatProps) {
  const content = (
    <>
      <span class="stat-label">{label}</span>
      <span class={`stat-value ${tone ?? ''}`}>{value}</span>
      {children && <span class="stat-detail">{children}</span>}
    </>
  )
  return href ? (
    <a class="card stat" href={href}>
      {content}
    </a>
  ) : (
    <div class="card stat">{content}</div>
  )
}

/** Certainty says how far the answer that its children show can be trusted. Loaded provides it. */
export const Certainty = createContext<'certain' | 'incomplete' | 'outdated'>('certain')

interface EmptyStateProps {
  icon: IconName
  title: string
  /** What to do next. */
  children?: ComponentChildren
}

const doubts: Record<string, EmptyStateProps> = {
  incomplete: { icon: 'alert', title: 'Nothing was found, but the answer is incomplete.' },
  outdated: { icon: 'alert', title: 'The current state is unknown.' },
}

/** EmptyState stands in for a list or a graph without content. It makes no claim that its answer does not support. */
export function EmptyState(claim: EmptyStateProps) {
  const { icon, title, children } = doubts[useContext(Certainty)] ?? claim
  return (
    <div class="emptystate">
      <Icon name={icon} />
      <b>{title}</b>
      {children && <div class="dim">{children}</div>}
    </div>
  )
}

/** Loading stands in for content that has been requested. It fades in late, so that a quick response causes no flicker. */
export function Loading() {
  return <p class="loading">Loading…</p>
}
