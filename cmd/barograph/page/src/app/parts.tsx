import type { ComponentChildren } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import { Loading } from '../ui/card'
import type { Asked } from './api'

/** Loaded shows an answer once it is there. A refusal is shown above the last answer, which stays. */
export function Loaded<T>({ asked, children }: { asked: Asked<T>; children: (data: T) => ComponentChildren }) {
  return (
    <>
      {asked.error && (
        <p role="alert" class="notice bad">
          {asked.error.message}
        </p>
      )}
      <Remarks warnings={asked.warnings} infos={asked.infos} />
      {asked.data === undefined ? asked.loading && <Loading /> : children(asked.data)}
    </>
  )
}

/** Remarks are the warnings and infos of an answer. */
export function Remarks({ warnings = [], infos = [] }: { warnings?: string[]; infos?: string[] }) {
  return (
    <>
      {warnings.map((w) => (
        <p key={w} role="status" class="notice warn">
          {w}
        </p>
      ))}
      {infos.map((w) => (
        <p key={w} role="status" class="notice">
          {w}
        </p>
      ))}
    </>
  )
}

/** Search is a field that narrows a list. The key / leads to it from anywhere on the page. */
export function Search({ value, onChange, label }: { value: string; onChange: (v: string) => void; label: string }) {
  const field = useRef<HTMLInputElement>(null)
  useLayoutEffect(() => {
    const key = (e: KeyboardEvent) => {
      const at = e.target as HTMLElement
      if (e.key !== '/' || e.ctrlKey || e.metaKey || e.altKey || at.shadowRoot || at.isContentEditable || /^(INPUT|TEXTAREA|SELECT)$/.test(at.tagName)) return
      e.preventDefault()
      field.current?.focus() // Unlike select it scrolls there.
      field.current?.select()
    }
    addEventListener('keydown', key)
    return () => removeEventListener('keydown', key)
  }, [])
  return (
    <input
      ref={field}
      type="search"
      class="search"
      aria-label={label}
      placeholder={matchMedia('(max-width: 600px)').matches ? label : label + ' (press /)'}
      value={value}
      autocomplete="off"
      spellcheck={false}
      onInput={(e) => onChange(e.currentTarget.value)}
    />
  )
}
