import { Setting } from '../app/settings'
import { readSpan, readTime, showSpan, showTime } from '../app/time'
import { user } from '../app/user'
import type { Silence } from './api'
import { showMatchers } from './matchers'

/** Purpose is what the form does. It recreates a silence that has ended, with the same owner. */
export type Purpose = 'create' | 'edit' | 'recreate'

/** Draft has the texts of the form. */
export interface Draft {
  matchers: string
  start: string
  length: string
  createdBy: string
  comment: string
}

export const lastAuthor = new Setting('author', '')

/** newDraft is for a silence of two hours. */
export function newDraft(matchers: string, comment: string): Draft {
  const createdBy = user.name && user.name !== 'anonymous' ? user.name : lastAuthor.get()
  return { matchers, start: 'now', length: '2h', createdBy, comment }
}

/** Edited is a silence as it was when the form was opened, and the texts that the form then had. */
export interface Edited {
  silence: Silence
  draft: Draft
}

/** beginEdit describes a silence. The duration of an active one is the time that it has left. */
export function beginEdit(silence: Silence, now: number): Edited {
  const { matchers, createdBy, comment } = silence
  const [start, end] = [Date.parse(silence.startsAt), Date.parse(silence.endsAt)]
  const isPending = silence.status.state === 'pending'
  const length = isPending ? end - start : Math.max(1, Math.round((end - now) / 60e3)) * 60e3
  const draft = {
    matchers: showMatchers(matchers),
    start: isPending ? showTime(start) : 'now',
    length: showSpan(length),
    createdBy,
    comment,
  }
  return { silence, draft }
}

/** Period is when a silence is active, in milliseconds. The node takes the start 0 for "now", by its own clock. */
export interface Period {
  start: number
  end: number
}

/** Mistake says what is wrong with a field. */
export interface Mistake {
  field: keyof Draft
  text: string
}

// RFC 3339 has no later times.
const lastEnd = Date.UTC(9999, 11, 31)

/** readStart reads a date, or a time of day such as 22:00. That is the next one, or the present minute. */
function readStart(text: string, now: number): number | undefined {
  if (!/^\s*\d\d?:/.test(text)) return readTime(text)
  const on = (day: number, time: string) => readTime(`${showTime(day).slice(0, 10)} ${time}`)
  const today = on(now, text.trim())
  if (today === undefined || today > now - 60e3) return today

  // Counting from noon also finds tomorrow if a day has 23 or 25 hours.
  return on((on(now, '12:00') ?? now) + 86400e3, text.trim())
}

/** periodOf reads the start and the duration, given the node's time. An edit keeps the exact times that it has not touched. */
export function periodOf(draft: Draft, now: number, edited?: Edited): Period | Mistake {
  const old = edited && { start: Date.parse(edited.silence.startsAt), end: Date.parse(edited.silence.endsAt) }
  const wasActive = edited?.silence.status.state === 'active'
  const startsNow = /^\s*(now)?\s*$/.test(draft.start)
  const keepsStart = wasActive ? startsNow : draft.start === edited?.draft.start
  if (old && keepsStart && draft.length === edited.draft.length) return old

  const start = old && keepsStart ? old.start : startsNow ? 0 : readStart(draft.start, now)
  if (start === undefined)
    return { field: 'start', text: 'The start must be "now", a time such as 22:00, or a date that exists, such as 2026-01-31 22:00.' }
  const length = readSpan(draft.length)
  if (!length) return { field: 'length', text: 'The duration must be a length of time such as 30m, 2h or 1d.' }

  const end = (startsNow ? now : start) + length
  if (end <= now) return { field: 'start', text: 'The silence would have ended already.' }
  if (end > lastEnd) return { field: 'length', text: 'The duration is too long.' }
  return { start, end }
}
