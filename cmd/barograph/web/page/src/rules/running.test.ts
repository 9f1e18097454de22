import { expect, test } from 'vitest'
import { readLines } from './running'

function response(...chunks: string[]) {
  const body = new ReadableStream({
    start(stream) {
      for (const chunk of chunks) stream.enqueue(new TextEncoder().encode(chunk))
      stream.close()
    },
  })
  return new Response(body, { headers: { 'Content-Type': 'application/x-ndjson' } })
}

const progress = '{"status":"running","done":1,"total":2}\n'

test('lines may arrive in any pieces', async () => {
  const seen: number[] = []
  const answer = await readLines(response(progress, `${progress}{"status":"succ`, 'ess","data":{"end":5}', '}'), (p) => seen.push(p.done))
  expect(seen).toEqual([1, 1])
  expect(answer).toEqual({ data: { end: 5 }, warnings: [], infos: [] })
})

test('a response without a result is an error', async () => {
  await expect(readLines(response(progress, '{"status":"error","error":"too slow"}\n'), () => {})).rejects.toThrow('too slow')
  await expect(readLines(response(progress), () => {})).rejects.toThrow('connection')
  await expect(readLines(new Response('Bad gateway', { status: 502 }), () => {})).rejects.toThrow('Bad gateway')
})
