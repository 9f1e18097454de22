import { expect, test } from 'vitest'
import { showTime } from '../app/time'
import type { Silence } from './api'
import { beginEdit, newDraft, periodOf } from './draft'

const hour = 3600e3
const now = Date.UTC(2027, 0, 10, 8, 0, 0, 123)

function edit(start: number, end: number) {
  const silence: Silence = {
    id: '1',
    matchers: [],
    startsAt: new Date(start).toISOString(),
    endsAt: new Date(end).toISOString(),
    updatedAt: '',
    createdBy: '',
    comment: '',
    annotations: {},
    status: { state: start > now ? 'pending' : 'active' },
  }
  return beginEdit(silence, now)
}

test('an edit of an active silence changes only what was edited', () => {
  const [start, end, saved] = [now - hour, now + hour + 5, now + hour / 2]
  const edited = edit(start, end)
  expect(edited.draft).toMatchObject({ start: 'now', length: '1h' })
  expect(periodOf({ ...edited.draft, comment: 'other' }, saved, edited)).toEqual({ start, end })
  expect(periodOf({ ...edited.draft, length: '3h' }, saved, edited)).toEqual({ start, end: saved + 3 * hour })
})

test('an edit of a planned window changes only what was edited', () => {
  const [start, end] = [now + 2 * hour, now + 4 * hour]
  const edited = edit(start, end)
  expect(periodOf({ ...edited.draft, comment: 'other' }, now, edited)).toEqual({ start, end })
  expect(periodOf({ ...edited.draft, length: '3h' }, now, edited)).toEqual({ start, end: start + 3 * hour })
  expect(periodOf({ ...edited.draft, start: 'now' }, now, edited)).toEqual({ start: 0, end: now + 2 * hour })

  const tomorrow = Date.UTC(2027, 0, 11, 10)
  expect(periodOf({ ...edited.draft, start: showTime(tomorrow) }, now, edited)).toEqual({ start: tomorrow, end: tomorrow + 2 * hour })
})

test('a time of day is the next one, or the present minute', () => {
  const minute = now - 123
  for (const start of [minute, minute + hour, minute + 23 * hour]) {
    const draft = { ...newDraft('', ''), start: showTime(start).slice(11, 16) }
    expect(periodOf(draft, now)).toEqual({ start, end: start + 2 * hour })
  }
})

test.each([
  ['start', '25:00', 'a time such as'],
  ['start', '2027-02-31', 'a date that exists'],
  ['start', '2020-01-01', 'ended already'],
  ['length', '999999y', 'too long'],
  ['length', '0s', 'a length of time'],
])('the %s %s is a mistake', (field, text, mistake) => {
  expect(periodOf({ ...newDraft('', ''), [field]: text }, now)).toEqual({ field, text: expect.stringContaining(mistake) })
})
