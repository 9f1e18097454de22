import type { ComponentChildren } from 'preact'

/** Tone is a meaning with a colour. A text always says the same. */
export type Tone = 'good' | 'warn' | 'bad' | 'info'

/** Badge shows a state or a severity. */
export function Badge({ tone, title, children }: { tone?: Tone; title?: string; children: ComponentChildren }) {
  return (
    <span class={`badge ${tone ?? ''}`} title={title}>
      {children}
    </span>
  )
}

/** Chips shows labels. Each is one element with one text, since lists have thousands. They are copied as PromQL writes them. */
export function Chips({ labels }: { labels: Iterable<readonly [name: string, value: string]> }) {
  return (
    <>
      {Array.from(labels, ([name, value]) => (
        <span key={name} class="chip">{`${name}=${JSON.stringify(value)} `}</span>
      ))}
    </>
  )
}

interface MeterProps {
  label: string
  /** From 0 to 1. */
  share: number
  /** By default, it warns from 80 % on, and is bad from 90 %. */
  tone?: Tone
}

/** Meter is a bar that shows how full something is. */
export function Meter({ label, share, tone = share >= 0.9 ? 'bad' : share >= 0.8 ? 'warn' : 'info' }: MeterProps) {
  const percent = Math.max(0, Math.min(100, share * 100)) || 0
  return (
    // biome-ignore lint/a11y/useSemanticElements: browsers don't agree on how to style <meter>.
    <span class={`meter ${tone}`} role="meter" aria-label={label} aria-valuenow={Math.round(percent)}>
      <span style={{ width: `${percent}%` }} />
    </span>
  )
}
