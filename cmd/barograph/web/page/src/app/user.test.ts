import { afterEach, expect, test, vi } from 'vitest'
import { ask, requestHeaders } from './api'
import { ifAllowed, lastTenant, loadUser, may, user } from './user'

afterEach(() => void vi.unstubAllGlobals())

function respond(status: number, body: unknown) {
  vi.stubGlobal('location', { origin: 'http://node.example', pathname: '/query' })
  vi.stubGlobal('fetch', async () => new Response(typeof body === 'string' ? body : JSON.stringify(body), { status }))
}

test('a user may call only the listed routes', async () => {
  respond(200, { status: 'success', data: { enabled: true, name: 'shop', routes: ['GET /api/v1/query'] } })
  await loadUser()
  expect(may('api/v1/query')).toBe(true)
  expect(may('api/v1/query', 'POST')).toBe(false)
  expect(ifAllowed('api/v1/status/flags')).toBeUndefined()
})

test('nothing is hidden without access control, or if the node cannot say', async () => {
  for (const [status, body] of [
    [200, { status: 'success', data: { enabled: false } }],
    [404, '404 page not found'],
    [502, 'Bad Gateway'],
  ] as const) {
    respond(status, body)
    await loadUser()
    expect(may('api/v1/admin/queries/end', 'POST'), String(status)).toBe(true)
  }
})

test('everything is hidden if the credentials are refused', async () => {
  respond(401, 'Unauthorized')
  await loadUser()
  expect(may('api/v1/query')).toBe(false)
  expect(user.refused).toMatch(/sign in/)
})

test('requests name the tenant that was last chosen, if the user still has it', async () => {
  respond(200, '')
  vi.stubGlobal('fetch', async (_: URL, init: { headers: Headers }) =>
    Response.json({ data: { enabled: true, tenants: ['eu', 'us'], tenant: init.headers.get('X-Scope-OrgID') } }),
  )
  for (const [last, want] of [
    ['us', 'us'],
    ['asia', 'eu'],
  ] as const) {
    lastTenant.set(last)
    await loadUser()
    expect(user.tenant).toBe(want)
    requestHeaders.delete('X-Scope-OrgID')
  }
})

test('a refusal says what to do, whatever the format of the response', async () => {
  respond(401, { status: 'error', error: 'wrong credentials' })
  await expect(ask('api/v1/query')).rejects.toThrow('Reload the page to sign in.')
  respond(403, { status: 'error', error: 'the role admin is required' })
  await expect(ask('api/v1/query')).rejects.toThrow('Permission denied: the role admin is required')
  respond(403, 'Blocked by the proxy\n')
  await expect(ask('api/v1/query')).rejects.toThrow('Permission denied: Blocked by the proxy')
})
