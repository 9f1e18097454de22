import { useEffect, useState } from 'preact/hooks'
import { ask, Refusal } from '../app/api'
import { may } from '../app/user'
import { nodeUrl, shellWord } from '../status/snippet'

/** Problem is one thing that is wrong, in the words of the node. The command belongs to the end of mend. */
export interface Problem {
  id: string
  severity: 'critical' | 'warning' | 'info'
  since: string
  node: string
  text: string
  mend: string
  command: string
  muted?: boolean
}

/** Told is what the page's node says is wrong, the gravest first. The last answer stays while it is silent. */
export interface Told {
  problems?: Problem[]
  /** Since when it does not answer, in milliseconds. */
  silent?: number
  /** Why it refuses to say. */
  error?: string
}

const every = 5000
// A machine that is off refuses no connection, and a browser would wait for minutes.
const patience = 4000

let told: Told = {}
let heard = Date.now()
const readers = new Set<(t: Told) => void>()
let timer = 0
let asked: AbortController | undefined

async function look() {
  if (!may('api/v1/status/problems')) return
  clearTimeout(timer)
  asked?.abort()
  const mine = (asked = new AbortController())
  const late = setTimeout(() => mine.abort('late'), patience)
  let next: Told
  try {
    const { problems } = (await ask<{ problems: Problem[] }>('api/v1/status/problems', {}, { signal: mine.signal })).data
    next = { problems: problems.map((p) => ({ ...p, command: p.command.replace(/ --url=.*$/s, ' --url=' + shellWord(nodeUrl)) })) }
    heard = Date.now()
  } catch (e) {
    // Another question has taken its place, or nobody reads the answer.
    if (mine !== asked) return
    next = e instanceof Refusal ? { ...told, silent: undefined, error: e.message } : { ...told, error: undefined, silent: told.silent ?? heard }
  } finally {
    clearTimeout(late)
  }
  if (mine !== asked) return
  told = next
  for (const tell of readers) tell(told)
  timer = window.setTimeout(() => document.hidden || look(), every)
}

/** firstLook requests the problems before any part of the page needs them. */
export const firstLook = look

const seen = () => void (document.hidden || look())

/** useTold asks every 5 seconds while somebody can see the page, once for all of its parts. */
export function useTold(): Told {
  const [now, set] = useState(told)
  useEffect(() => {
    readers.add(set)
    set(told)
    if (readers.size === 1) {
      document.addEventListener('visibilitychange', seen)
      if (!asked) look()
    }
    return () => {
      readers.delete(set)
      if (readers.size > 0) return
      document.removeEventListener('visibilitychange', seen)
      clearTimeout(timer)
      asked?.abort()
      asked = undefined
    }
  }, [])
  return now
}
