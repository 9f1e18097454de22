import type { ComponentChildren, ContextType } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import { Certainty, Loading } from '../ui/card'
import { isDenied } from './api'
import type { Asked } from './asked'
import { useSetting, utc } from './settings'
import { showTime } from './time'

/**
 * Loaded shows the answer to a request once it is there, or why it is not. If a repeat has failed, the last answer stays, marked as
 * outdated. An EmptyState in it claims that there is nothing only if the answer is current and complete.
 */
export function Loaded<T>({ asked, children }: { asked: Asked<T>; children: (data: T) => ComponentChildren }) {
  const { last, error, warnings, infos, loading } = asked
  return (
    <>
      <Failure error={error} outdatedSince={last === undefined ? undefined : asked.at} />
      <Remarks warnings={warnings} infos={infos} />
      <Certainty value={certaintyOf(asked)}>{last === undefined ? loading && !error && <Loading /> : children(last)}</Certainty>
    </>
  )
}

/** certaintyOf says how far the last answer to a request can be trusted. */
export function certaintyOf({ error, warnings = [] }: Asked<unknown>): ContextType<typeof Certainty> {
  if (error) return 'outdated'
  return warnings.length > 0 ? 'incomplete' : 'certain'
}

interface FailureProps {
  error?: Error
  /** The time of an earlier answer that is still shown. */
  outdatedSince?: number
}

/** Failure says why a request has no current answer, if it has failed. */
export function Failure({ error, outdatedSince }: FailureProps) {
  useSetting(utc)
  if (!error) return null
  const state = isDenied(error)
    ? 'Not allowed.'
    : outdatedSince === undefined
      ? 'Not loaded.'
      : `Outdated since ${showTime(outdatedSince)}.`
  return (
    <p role="alert" class="notice bad">
      <b>{state}</b> {error.message}
    </p>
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
      if (
        e.key !== '/' ||
        e.ctrlKey ||
        e.metaKey ||
        e.altKey ||
        at.shadowRoot ||
        at.isContentEditable ||
        /^(INPUT|TEXTAREA|SELECT)$/.test(at.tagName)
      )
        return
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
      placeholder={matchMedia('(max-width: 600px)').matches ? label : `${label} (press /)`}
      value={value}
      autocomplete="off"
      spellcheck={false}
      onInput={(e) => onChange(e.currentTarget.value)}
    />
  )
}
