import { useLayoutEffect, useRef, useState } from 'preact/hooks'

/** Params of a request. An array stands for a parameter that is there several times. */
export type Params = Record<string, string | number | boolean | string[] | undefined>

/** Answer is what the API says, with what it remarks on. */
export interface Answer<T> {
  data: T
  warnings: string[]
  infos: string[]
}

/** Refusal is an error that the node answers with; kind is Prometheus' errorType. */
export class Refusal extends Error {
  constructor(
    readonly kind: string,
    message: string,
    readonly status: number,
  ) {
    super(message)
  }
}

function refusal(kind: string, reason: string, status: number): Refusal {
  if (status === 401) return new Refusal(kind, 'You are not signed in, or your credentials are no longer valid. Reload the page to sign in.', status)
  return new Refusal(kind, status === 403 ? 'Permission denied: ' + reason : reason, status)
}

/** Silence means that no node answers at the page's address. */
export class Silence extends Error {}

const silent = 'The node is not responding.'

// It is a text: an Error that is made while the page loads has the browser read the whole script once more, for its trace.
const tooLate = 'too late'
// A machine that is off refuses no connection, and a browser would wait for minutes.
const patience = 15_000
// A busy node may take longer for a long list. It is waited for where no older answer stands in, and once the answer has begun.
const morePatience = 60_000

/** giveUp ends a question whose answer comes too late. The caller says when the answer begins, and when all is over. */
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

// Proxies often refuse longer addresses; queries may be asked by POST.
const longestAddress = 4000

function form(params: Params): URLSearchParams {
  const all = new URLSearchParams()
  for (const [name, value] of Object.entries(params)) {
    if (Array.isArray(value)) for (const v of value) all.append(name, v)
    else if (value !== undefined) all.set(name, String(value))
  }
  return all
}

/** requestHeaders are sent with every request to the node. */
export const requestHeaders = new Headers()

/** ask asks the node. The path is relative, as api/v1/query is. With post the request may change something. */
export async function ask<T>(path: string, params: Params = {}, options: { signal?: AbortSignal; post?: boolean; begun?: () => void } = {}): Promise<Answer<T>> {
  // The page shows warnings, so a region that is down need not hide the others.
  const query = form(params.region ? { partial_response: true, ...params } : params).toString()
  const long = query.length > longestAddress && /^api\/v1\/(query|query_range|query_exemplars|series|labels|parse_query|format_query|status\/empty)$/.test(path)
  const init: RequestInit = { signal: options.signal, headers: requestHeaders }
  if (options.post || long) Object.assign(init, { method: 'POST', body: new URLSearchParams(query) })
  let response: Response
  try {
    // Relative addresses are refused where the page's own has a user and a password.
    response = await fetch(new URL(path + (init.method || !query ? '' : '?' + query), location.origin + location.pathname), init)
  } catch (e) {
    if (options.signal?.aborted) throw e
    throw new Silence(silent)
  }
  options.begun?.()
  const text = await response.text()
  // So a proxy answers whose node is away.
  if ([502, 503, 504].includes(response.status) && !/^([{"]|Barograph )/.test(text)) throw new Silence(silent)
  let answer: { status?: string; data?: T; error?: string; errorType?: string; warnings?: string[]; infos?: string[] } = {}
  try {
    if (text) answer = JSON.parse(text)
  } catch {
    // A proxy, or a node that starts, answers with text.
    throw refusal('text', text.slice(0, 300).trim() || response.statusText, response.status)
  }
  if (path.startsWith('api/v2/')) answer = response.ok ? { data: answer as T } : { error: typeof answer === 'string' ? answer : answer.error } // It has no envelope.
  if (!response.ok || answer.status === 'error') throw refusal(answer.errorType ?? '', answer.error ?? response.statusText, response.status)
  return { data: answer.data as T, warnings: answer.warnings ?? [], infos: answer.infos ?? [] }
}

/** Asked is the state of a question. While it is asked again, the last answer stays. */
export interface Asked<T> extends Partial<Answer<T>> {
  error?: Error
  loading: boolean
  /** again asks at once. */
  again: () => void
}

/** useAsk asks when a part of the page is shown, when the question changes, and then every so many milliseconds while somebody can see it. No path is no question. */
export function useAsk<T>(path: string | undefined, params: Params = {}, every = 0): Asked<T> {
  const [state, set] = useState<Omit<Asked<T>, 'again'>>({ loading: path !== undefined })
  const again = useRef(() => {})
  const question = JSON.stringify([path, params])
  // Before it is painted, since that may take a while.
  useLayoutEffect(() => {
    if (path === undefined) return set({ loading: false })
    let timer = 0
    let control: AbortController | undefined
    let first = true
    const run = async () => {
      clearTimeout(timer)
      control?.abort()
      const mine = (control = new AbortController())
      const late = every ? giveUp(mine, first) : undefined
      set((s) => ({ ...s, loading: true }))
      try {
        const answer = await ask<T>(path, params, { signal: mine.signal, begun: late?.begun })
        set({ ...answer, loading: false })
        first = false
      } catch (e) {
        if (mine.signal.aborted && mine.signal.reason !== tooLate) return
        set((s) => ({ ...s, error: e === tooLate ? new Silence(silent) : (e as Error), loading: false }))
      } finally {
        late?.over()
      }
      if (every && mine === control) timer = window.setTimeout(() => document.hidden || run(), every)
    }
    const seen = () => every && !document.hidden && run()
    again.current = run
    run()
    document.addEventListener('visibilitychange', seen)
    return () => {
      document.removeEventListener('visibilitychange', seen)
      clearTimeout(timer)
      control?.abort()
    }
  }, [question, every])
  return { ...state, again: () => again.current() }
}
