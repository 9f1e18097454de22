/** Queue limits how many tasks run at once. The others wait in order. */
export class Queue {
  private running = 0
  private waiting: (() => void)[] = []

  constructor(private readonly limit: number) {}

  get busy(): boolean {
    return this.running > 0
  }

  /** run rejects without starting the task if the signal is aborted while it waits. */
  async run<T>(signal: AbortSignal, task: () => Promise<T>): Promise<T> {
    if (this.running < this.limit) this.running++
    else await new Promise<void>((start) => this.waiting.push(start))
    try {
      signal.throwIfAborted()
      return await task()
    } finally {
      const next = this.waiting.shift()
      if (next) next()
      else this.running--
    }
  }
}
