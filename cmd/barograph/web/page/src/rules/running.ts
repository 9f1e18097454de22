import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { type Answer, NoResponse, Refusal, requestHeaders } from '../app/api'
import type { Report } from './history'

export const backtestPath = 'api/v1/rules/backtest'

export interface Progress {
  done: number
  total: number
}

interface Line extends Progress, Partial<Answer<Report>> {
  status: 'running' | 'success' | 'error'
  error?: string
  errorType?: string
}

/** readLines reads the response of a backtest, and reports its progress on the way. */
export async function readLines(response: Response, onProgress: (p: Progress) => void): Promise<Answer<Report>> {
  if (!response.body || !response.headers.get('Content-Type')?.includes('json')) {
    const text = (await response.text()).slice(0, 300).trim()
    throw new Refusal('text', text || `The node responded with status ${response.status}.`, response.status)
  }
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader()
  for (let rest = '', ended = false; !ended;) {
    const { value = '\n', done } = await reader.read()
    ended = done
    rest += value
    if (!value.includes('\n')) continue
    const lines = rest.split('\n')
    rest = lines.pop() ?? ''
    for (const text of lines.filter(Boolean)) {
      const line: Line = JSON.parse(text)
      if (line.status === 'running') onProgress(line)
      else if (line.data) return { data: line.data, warnings: line.warnings ?? [], infos: line.infos ?? [] }
      else throw new Refusal(line.errorType ?? '', line.error ?? '', response.status)
    }
  }
  throw new NoResponse(lost)
}

const lost = 'The connection to the node was lost before the backtest finished.'

export interface Running {
  /** Set while the backtest is running. */
  progress?: Progress
  answer?: Answer<Report>
  error?: Error
  cancelled?: boolean
}

/**
 * useBacktest runs a backtest whenever the key changes, with the parameters that are returned then. Leaving the page cancels it. Like
 * useAsk, it never returns the result for another key.
 */
export function useBacktest(key: string, params: () => URLSearchParams | undefined): Running & { cancel(): void } {
  const [stored, store] = useState<{ key: string; state: Running }>()
  const current = useRef<AbortController | undefined>(undefined)
  useLayoutEffect(() => {
    const body = params()
    if (!body) return
    const control = new AbortController()
    const update = (state: Running) => control.signal.aborted || store({ key, state })
    current.current = control
    update({ progress: { done: 0, total: 0 } })
    const url = new URL(backtestPath, location.origin + location.pathname)
    fetch(url, { method: 'POST', body, headers: requestHeaders, signal: control.signal })
      .then((response) => readLines(response, (progress) => update({ progress })))
      .then(
        (answer) => update({ answer }),
        (e: Error) => update({ error: e instanceof TypeError || e instanceof SyntaxError ? new NoResponse(lost) : e }),
      )
    return () => {
      control.abort()
      store(undefined)
    }
  }, [key])

  const state = stored?.key === key ? stored.state : {}
  const cancel = () => {
    current.current?.abort()
    store((s) => (s?.state.progress ? { key: s.key, state: { cancelled: true } } : s))
  }
  return { ...state, cancel }
}
