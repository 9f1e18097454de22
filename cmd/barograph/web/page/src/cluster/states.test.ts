import { expect, test } from 'vitest'
import { backupState, destinationState, standbyState } from './states'

const at = '2026-01-01T00:00:00Z'

test('a standby is only following while it is in contact and has all history', () => {
  const now = Date.parse(at)
  const standby = { lastSeen: at, until: at, backlogSeconds: 0 }
  expect(standbyState(standby, now + 60_000)).toBe('following')
  expect(standbyState(standby, now + 600_000)).toBe('no recent contact')
  expect(standbyState({ ...standby, backlogSeconds: 1 }, now)).toBe('backfilling')
  expect(standbyState({ ...standby, until: undefined }, now)).toBe('connected')
})

test('an earlier complete backup does not hide a failure or a delay', () => {
  const backup = { lastComplete: at, backlogSeconds: 0 }
  expect(backupState(backup, false)).toBe('up to date')
  expect(backupState(backup, true)).toBe('late')
  expect(backupState({ ...backup, lastError: 'access denied' }, true)).toBe('failing')
  expect(backupState({ ...backup, backlogSeconds: 1 }, false)).toBe('backfilling')
  expect(backupState({ backlogSeconds: 0 }, false)).toBe('pending')
})

test('the destinations of a secondary do not call it a standby', () => {
  expect(destinationState('standby', 'secondary')).toBe('left to the primary')
  expect(destinationState('disabled', 'secondary')).toBe('disabled')
  expect(destinationState('standby', 'standby')).toBe('standby')
})
