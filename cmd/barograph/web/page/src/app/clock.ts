// How far the node's clock is ahead of the browser's, in milliseconds.
let offset = 0

/** nodeNow is the time by the node's clock, to about a second. */
export const nodeNow = (): number => Date.now() + offset

/** noteClock corrects nodeNow just as far as the Date of a response, which has whole seconds, proves it wrong. */
export function noteClock({ headers }: Response, sentAt: number) {
  const date = Date.parse(headers.get('Date') ?? '')
  const isFresh = headers.get('Cache-Control')?.includes('no-store')
  if (date && isFresh) offset = Math.min(Math.max(offset, date - Date.now()), date + 1000 - sentAt)
}
