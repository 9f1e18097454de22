import { useCallback, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { type Answer, ask, isDenied, NoResponse, type Params } from './api'

/** Asked is the state of a request. It never has the answer to another one. */
export interface Asked<T> extends Partial<Answer<T>> {
  /** The current answer. It stays while the request is repeated, and goes if that fails. */
  data?: T
  /** The last answer, even if a repeat has failed since. Show it only within Loaded, which says so. */
  last?: T
  /** When the last answer was requested, in milliseconds. */
  at?: number
  error?: Error
  loading: boolean
  /** again repeats the request at once. */
  again: () => void
}

/** State is what poll reports. */
export type State<T> = Omit<Asked<T>, 'again' | 'data'>

/**
 * useAsk sends a request when a component is shown and whenever the request changes. Without a path, it sends none.
 *
 * every repeats it after so many milliseconds, while the page is visible. moving adds the parameters that follow the clock, such as the
 * end of a graph; they do not make it another request.
 */
export function useAsk<T>(path: string | undefined, params: Params = {}, every = 0, moving?: (now: number) => Params): Asked<T> {
  const key = JSON.stringify([path, params])
  const [stored, store] = useState<{ key: string; state: State<T> }>()
  const repeat = useRef(() => {})

  // This runs before the page is painted, since that may take a while.
  useLayoutEffect(() => {
    if (path === undefined) return
    const send = (now: number, signal: AbortSignal, begun: () => void) => ask<T>(path, { ...params, ...moving?.(now) }, { signal, begun })
    const poller = poll(send, every, (state) => store({ key, state }))
    repeat.current = poller.run
    return () => {
      repeat.current = () => {}
      poller.stop()
      store(undefined)
    }
  }, [key, every])

  const state: State<T> = stored?.key === key ? stored.state : { loading: path !== undefined }
  const again = useCallback(() => repeat.current(), [])
  return askedOf(state, again)
}

/** askedOf completes the state of a request. */
export const askedOf = <T>(state: State<T>, again: () => void): Asked<T> => ({
  ...state,
  data: state.error ? undefined : state.last,
  again,
})

type Send<T> = (now: number, signal: AbortSignal, begun: () => void) => Promise<Answer<T>>

/** poll sends a request until it is stopped, and reports each change of its state. */
export function poll<T>(send: Send<T>, every: number, report: (state: State<T>) => void): { run: () => void; stop: () => void } {
  let state: State<T> = { loading: true }
  let timer = 0
  let latest: AbortController | undefined
  const update = (next: State<T>) => {
    state = next
    report(next)
  }
  const cancel = () => {
    clearTimeout(timer)
    latest?.abort()
    latest = undefined
  }

  const run = async () => {
    cancel()
    const own = new AbortController()
    latest = own
    const deadline = every ? giveUp(own, state.at === undefined) : undefined
    const at = Date.now()
    update({ ...state, loading: true })

    let next: State<T>
    try {
      const { data, warnings, infos } = await send(at, own.signal, () => deadline?.begun())
      next = { last: data, warnings, infos, at, loading: false }
    } catch (e) {
      const error = own.signal.reason === tooLate ? new NoResponse() : (e as Error)
      next = isDenied(error) ? { error, loading: false } : { ...state, error, loading: false }
    }
    deadline?.over()

    if (own !== latest) return
    update(next)
    if (every) timer = window.setTimeout(() => document.hidden || run(), every)
  }

  const onVisible = () => every && !document.hidden && run()
  document.addEventListener('visibilitychange', onVisible)
  void run()
  return {
    run,
    stop: () => {
      document.removeEventListener('visibilitychange', onVisible)
      cancel()
    },
  }
}

// This is a string, since an Error that is made while the page loads has the browser read the whole script again for its trace.
const tooLate = 'too late'
// A machine that is off refuses no connection, and a browser would wait for minutes.
const patience = 15_000
// A busy node may take longer for a long list. It gets that time for the first answer, and once a response has begun.
const morePatience = 60_000

/** giveUp cancels a request whose response is late. The caller says when the response begins, and when the request is over. */
export function giveUp(control: AbortController, first: boolean): { begun: () => void; over: () => void } {
  let timer = setTimeout(() => control.abort(tooLate), first ? morePatience : patience)
  return {
    begun: () => {
      clearTimeout(timer)
      timer = setTimeout(() => control.abort(tooLate), morePatience)
    },
    over: () => clearTimeout(timer),
  }
}
