import { noteClock } from './clock'

/** Params of a request. An array stands for a parameter that is repeated. */
export type Params = Record<string, string | number | boolean | string[] | undefined>

/** Answer is the data of a response, with its annotations. */
export interface Answer<T> {
  data: T
  warnings: string[]
  infos: string[]
}

/** Refusal is an error that the node responds with; kind is Prometheus' errorType. */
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
  if (status === 401) {
    return new Refusal(kind, 'You are not signed in, or your credentials are no longer valid. Reload the page to sign in.', status)
  }
  return new Refusal(kind, status === 403 ? `Permission denied: ${reason}` : reason, status)
}

/** isDenied reports whether a request has failed because the user may not make it. */
export const isDenied = (error?: Error): boolean => error instanceof Refusal && (error.status === 401 || error.status === 403)

/** NoResponse means that no node responds at the page's address. */
export class NoResponse extends Error {
  constructor(message = 'The node is not responding.') {
    super(message)
  }
}

/** requestHeaders are sent with every request to the node. */
export const requestHeaders = new Headers()

// Proxies often refuse longer addresses, so these paths then get a POST.
const longestAddress = 4000
const readByPost = /^api\/v1\/(query|query_range|query_exemplars|series|labels|parse_query|format_query|status\/empty)$/

function encode(params: Params): URLSearchParams {
  const all = new URLSearchParams()
  for (const [name, value] of Object.entries(params)) {
    if (Array.isArray(value)) for (const v of value) all.append(name, v)
    else if (value !== undefined) all.set(name, String(value))
  }
  return all
}

interface AskOptions {
  signal?: AbortSignal
  /** It is called when the response begins to arrive. */
  begun?: () => void
}

/** ask reads from the node. The path is relative, as api/v1/query is. */
export function ask<T>(path: string, params: Params = {}, { signal, begun }: AskOptions = {}): Promise<Answer<T>> {
  // The page shows warnings, so a region that is down need not hide the others.
  const form = encode(params.region ? { partial_response: true, ...params } : params)
  const query = form.toString()
  if (query.length > longestAddress && readByPost.test(path)) {
    return request(path, { method: 'POST', body: form, headers: requestHeaders, signal }, begun)
  }
  return request(query ? `${path}?${query}` : path, { headers: requestHeaders, signal }, begun)
}

// A test notification and its end may each take half a minute.
const changeTimeout = 70_000

/** change sends a request that changes something, with a form or a JSON body. Components call it through useAction. */
export async function change<T>(method: 'POST' | 'DELETE', path: string, body: { form?: Params; json?: unknown } = {}): Promise<T> {
  const headers = new Headers(requestHeaders)
  if (body.json !== undefined) headers.set('Content-Type', 'application/json')
  const init = { method, headers, body: body.form ? encode(body.form) : JSON.stringify(body.json) }
  try {
    return (await request<T>(path, { ...init, signal: AbortSignal.timeout(changeTimeout) })).data
  } catch (e) {
    if (e instanceof Refusal) throw e
    throw new NoResponse('The node did not respond, so it is unknown whether this has taken effect.')
  }
}

async function request<T>(address: string, init: RequestInit, begun?: () => void): Promise<Answer<T>> {
  let response: Response
  let text: string
  const sentAt = Date.now()
  try {
    // Relative addresses are refused where the page's own has a user and a password.
    response = await fetch(new URL(address, location.origin + location.pathname), init)
    noteClock(response, sentAt)
    begun?.()
    text = await response.text()
  } catch (e) {
    throw init.signal?.aborted ? e : new NoResponse()
  }
  if (isFromProxy(response, text)) throw new NoResponse()
  return decode(address, response, text)
}

/** isFromProxy recognizes the response of a proxy whose node is down. The node's own errors are JSON, or text with its security policy. */
function isFromProxy({ status, headers }: Response, text: string): boolean {
  const isOwnText = headers.has('Content-Security-Policy') && !!headers.get('Content-Type')?.startsWith('text/plain')
  return [502, 503, 504].includes(status) && !isOwnText && !/^([{"]|Barograph )/.test(text)
}

interface Envelope<T> extends Partial<Answer<T>> {
  status?: string
  error?: string
  errorType?: string
}

function decode<T>(address: string, response: Response, text: string): Answer<T> {
  const bareStatus = response.statusText || `The node responded with status ${response.status}.`
  let body: Envelope<T> = {}
  try {
    if (text) body = JSON.parse(text)
  } catch {
    // A proxy, a node that starts, and the Pushgateway's API respond with text.
    throw refusal('text', text.slice(0, 300).trim() || bareStatus, response.status)
  }

  // Alertmanager's API has no envelope.
  if (address.startsWith('api/v2/')) {
    const warning = response.headers.get('Barograph-Warning')
    body = response.ok ? { data: body as T, warnings: warning ? [warning] : [] } : { error: typeof body === 'string' ? body : body.error }
  }

  if (!response.ok || body.status === 'error') throw refusal(body.errorType ?? '', body.error ?? bareStatus, response.status)
  return { data: body.data as T, warnings: body.warnings ?? [], infos: body.infos ?? [] }
}
