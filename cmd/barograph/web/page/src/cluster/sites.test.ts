import { expect, test } from 'vitest'
import type { Active, Following, OtherSite } from './nodes'
import { activeSites, roleOf } from './sites'

const standby: Following = { region: 'eu', follows: ['https://b'], owedSeconds: 0 }
const promoted = '2026-01-01T00:00:00Z'
const secondary: OtherSite = { name: 'b', url: 'https://b', primary: false, active: true, reaches: true }
const primary: OtherSite = { ...secondary, primary: true }

const rows = (following: Partial<Following>, active: Active) => activeSites({ ...standby, ...following, active }, active)
const says = (following: Partial<Following>, active: Active) =>
  rows(following, active).map((r) => `${r.name}, ${r.role ?? '?'}, ${r.state}: ${r.notifications}`)

test('an active site is never a standby', () => {
  expect(roleOf(undefined)).toBeUndefined()
  expect(roleOf(standby)).toBe('standby')
  expect(roleOf({ ...standby, promoted })).toBeUndefined()
  expect(roleOf({ ...standby, active: { notifies: false } })).toBe('secondary')
  expect(roleOf({ ...standby, promoted, active: { notifies: true } })).toBe('primary')
})

test('both sites agree on which one notifies first', () => {
  const furtherStandby = { name: 'c', url: 'https://c', primary: false }
  expect(says({ promoted, sites: [furtherStandby, secondary] }, { notifies: true })).toEqual([
    'This site, primary, up: Notifies first',
    'b, secondary, up: Sends what the primary has not sent within a minute',
  ])
  expect(says({ sites: [primary] }, { notifies: false, unfilled: true })).toEqual([
    'This site, secondary, filling holes: Sends what the primary has not sent within a minute',
    'b, primary, up: Notifies first',
  ])
})

test('the secondary sends everything while the primary is gone', () => {
  const alone = 'This site, secondary, up: Sends everything while the primary is gone'
  const unreachable = { notifies: true, otherDown: { error: 'connection refused' } }
  expect(says({}, unreachable)).toEqual([alone, 'Other site, ?, unreachable: Unknown'])
  expect(rows({}, unreachable)[1]).toMatchObject({ address: 'https://b', error: 'connection refused', tone: 'bad' })
  expect(says({ sites: [primary] }, { notifies: true, otherDown: { stalled: true } })).toEqual([
    alone,
    'b, primary, evaluates no rules: Unknown',
  ])
  expect(says({ promoted }, { notifies: true })).toEqual([
    'This site, primary, up: Sends everything',
    'Other site, ?, no response yet: Unknown',
  ])
})

test('a site whose notifications are disabled leaves them to the other one', () => {
  expect(says({ sites: [{ ...primary, silent: true }] }, { notifies: true })).toEqual([
    'This site, secondary, up: Sends everything',
    'b, primary, up: Disabled',
  ])
  expect(says({ sites: [primary] }, { notifies: false, silent: true })).toEqual([
    'This site, secondary, up: Disabled',
    'b, primary, up: Sends everything',
  ])
})

test('sites that do not work as a pair are not shown as one', () => {
  expect(says({ promoted, sites: [{ ...secondary, reaches: false }] }, { notifies: true })[1]).toBe(
    'b, secondary, does not reach this site: Sends everything',
  )
  expect(says({ sites: [{ ...primary, active: false }] }, { notifies: false })[1]).toBe('b, primary, not in active mode: Sends everything')
  const waits = 'Sends what the other site has not sent within a minute'
  expect(rows({ promoted, sites: [primary] }, { notifies: false }).map((r) => r.notifications)).toEqual([waits, waits])
  expect(rows({ sites: [secondary] }, { notifies: true }).map((r) => r.notifications)).toEqual(['Notifies first', waits])
})
