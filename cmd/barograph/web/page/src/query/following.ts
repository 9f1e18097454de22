import { useEffect, useRef } from 'preact/hooks'
import type { Params } from '../app/api'
import { type Asked, useAsk } from '../app/asked'

/**
 * useFollowing is useAsk for a request whose times follow the clock. When they change, it is repeated, and its answer stays meanwhile.
 * The component needs another key when the user chooses other times.
 */
export function useFollowing<T>(path: string | undefined, params: Params, times: Params): Asked<T> {
  const latest = useRef(times)
  latest.current = times
  const asked = useAsk<T>(path, params, 0, () => latest.current)

  const key = JSON.stringify(times)
  const sent = useRef(key)
  useEffect(() => {
    if (sent.current !== key) asked.again()
    sent.current = key
  }, [key])
  return asked
}
