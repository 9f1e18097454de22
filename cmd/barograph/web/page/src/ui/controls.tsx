import type { ComponentChildren } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'

interface ToggleProps {
  on: boolean
  onChange(on: boolean): void
  title?: string
  children: ComponentChildren
}

/** Toggle is a switch with its label. */
export function Toggle({ on, onChange, title, children }: ToggleProps) {
  return (
    <button type="button" class="toggle" role="switch" aria-checked={on} title={title} onClick={() => onChange(!on)}>
      {children}
    </button>
  )
}

interface SegmentedProps<T> {
  label: string
  options: readonly { value: T; text: string; title?: string }[]
  value: T
  onChange(value: T): void
}

/** Segmented chooses one of a few options. */
export function Segmented<T>({ label, options, value, onChange }: SegmentedProps<T>) {
  return (
    <fieldset class="segmented" aria-label={label}>
      {options.map((o) => (
        <button key={o.text} type="button" title={o.title} aria-pressed={o.value === value} onClick={() => onChange(o.value)}>
          {o.text}
        </button>
      ))}
    </fieldset>
  )
}

interface PopoverProps {
  /** Names the panel, and the button if that has only an icon. */
  label: string
  /** The content of the button. */
  button: ComponentChildren
  iconOnly?: boolean
  class?: string
  children(close: () => void): ComponentChildren
}

// The distance between a panel and the edges of the window, in pixels.
const margin = 8

/** place aligns a panel with its button's left edge if it fits there, and otherwise with its right edge. */
function place(panel: HTMLElement, button: HTMLElement) {
  panel.style.left = '0'
  const { left, right } = panel.getBoundingClientRect()
  const room = document.documentElement.clientWidth - margin - right
  const shift = room >= 0 ? 0 : Math.min(room, button.getBoundingClientRect().right - right)
  panel.style.left = `${Math.max(margin - left, shift)}px`
}

/** Popover is a button that opens a panel below it. Escape closes it, and so does a click or the focus elsewhere. */
export function Popover({ label, button, iconOnly, class: extra, children }: PopoverProps) {
  const [open, setOpen] = useState(false)
  const root = useRef<HTMLDivElement>(null)
  const opener = useRef<HTMLButtonElement>(null)
  const panel = useRef<HTMLDivElement>(null)
  const close = () => {
    setOpen(false)
    opener.current?.focus()
  }
  useLayoutEffect(() => {
    if (!open) return
    const move = () => root.current && panel.current && place(panel.current, root.current)
    move()
    addEventListener('resize', move)
    return () => removeEventListener('resize', move)
  }, [open])
  // An ordinary effect runs after the panel is painted, and would miss a quick Escape.
  useLayoutEffect(() => {
    if (!open) return
    const leave = (e: Event) => root.current?.contains(e.target as Node) || setOpen(false)
    const press = (e: KeyboardEvent) => e.key === 'Escape' && !e.defaultPrevented && close()
    const listening = new AbortController()
    addEventListener('pointerdown', leave, listening)
    addEventListener('focusin', leave, listening)
    addEventListener('keydown', press, listening)
    return () => listening.abort()
  }, [open])
  return (
    <div class="popover" ref={root}>
      <button
        type="button"
        ref={opener}
        class={extra}
        aria-label={iconOnly ? label : undefined}
        title={label}
        aria-haspopup="dialog"
        aria-expanded={open}
        onClick={() => setOpen(!open)}
      >
        {button}
      </button>
      {open && (
        <div class="popover-panel" role="dialog" aria-label={label} ref={panel}>
          {children(close)}
        </div>
      )}
    </div>
  )
}
