import type { ComponentChildren } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { Icon } from '../ui/icon'
import './action.css'
import { Store, useStore } from './store'

/** Task changes something on the node. It resolves to a sentence that says what it has done, or throws the reason why not. */
export type Task = () => Promise<string>

/** Action runs one task at a time. */
export interface Action {
  pending: boolean
  /** Why the last task has failed. It is only set for a form. */
  error?: string
  /** run resolves to true if the task has succeeded. It does nothing while another one is pending. */
  run(task: Task): Promise<boolean>
}

interface Outcome {
  action: string
  text: string
  failed: boolean
}

// These outlive the components, so that leaving a view neither allows a second attempt nor hides an outcome.
const running = new Store<string[]>([])
const outcomes = new Store<Outcome[]>([])

// A success is shown for this long, and a failure until it is dismissed.
const successDuration = 8000

const dismiss = (outcome: Outcome) => outcomes.set(outcomes.get().filter((o) => o !== outcome))

function announce(outcome: Outcome) {
  outcomes.set([...outcomes.get(), outcome])
  if (!outcome.failed) setTimeout(() => dismiss(outcome), successDuration)
}

/**
 * useAction returns the action with a name, which says what it does to which thing: "End the silence {job="db"}". id tells things with
 * the same name apart. Outcomes shows its result. A form shows its own error for as long as it is open.
 */
export function useAction(name: string, { id = '', form = false }: { id?: string; form?: boolean } = {}): Action {
  const key = `${name}\n${id}`
  const pending = useStore(running).includes(key)
  const [error, setError] = useState<string>()
  const mounted = useRef(true)
  useLayoutEffect(
    () => () => {
      mounted.current = false
    },
    [],
  )

  const run = async (task: Task) => {
    if (running.get().includes(key)) return false
    running.set([...running.get(), key])
    outcomes.set(outcomes.get().filter((o) => o.action !== key))
    setError(undefined)
    try {
      announce({ action: key, text: await task(), failed: false })
      return true
    } catch (e) {
      const { message } = e as Error
      if (form && mounted.current) setError(message)
      else announce({ action: key, text: `${name}: ${message}`, failed: true })
      return false
    } finally {
      running.set(running.get().filter((other) => other !== key))
    }
  }
  return { pending, error, run }
}

/** isRepeat recognizes the second click of a double click. The first may have put another button under the pointer. */
export const isRepeat = (click: MouseEvent): boolean => click.detail > 1

interface ActionButtonProps {
  /** See useAction. Screen readers announce the name after the text of the button. */
  name: string
  id?: string
  task: Task
  /** It is called when the task has ended, whether or not it has succeeded. */
  onEnd?: () => void
  /** Why the action can't work now. The button is then disabled. */
  unavailable?: string
  /** The button's text while the task runs. */
  busy: string
  class?: string
  children: ComponentChildren
}

/** ActionButton runs a task once. */
export function ActionButton({ name, id, task, onEnd, unavailable, busy, class: extra, children }: ActionButtonProps) {
  const { pending, run } = useAction(name, { id })
  const onClick = async (click: MouseEvent) => {
    if (isRepeat(click) || pending) return
    if (unavailable) return announce({ action: name, text: unavailable, failed: false }) // A phone shows no tooltips.
    await run(task)
    onEnd?.()
  }
  // Unlike disabled, aria-disabled keeps the focus on the button.
  return (
    <button
      type="button"
      class={extra}
      aria-description={name}
      title={unavailable}
      aria-disabled={pending || !!unavailable}
      onClick={onClick}
    >
      {pending ? busy : children}
    </button>
  )
}

/** Outcomes shows what actions have done. It floats above the page, so that no list moves. */
export function Outcomes() {
  return (
    <div class="outcomes" aria-live="polite">
      {useStore(outcomes).map((o) => (
        <p key={o.action + o.text} role={o.failed ? 'alert' : undefined} class={o.failed ? 'notice bad' : 'notice'}>
          <span>{o.text}</span>
          <button type="button" class="plain square" aria-label="Dismiss" onClick={() => dismiss(o)}>
            <Icon name="close" />
          </button>
        </p>
      ))}
    </div>
  )
}
