import { Setting } from '../app/settings'

/** earlier are the expressions that were run in this browser, the last one first. */
export const earlier = new Setting<string[]>('expressions', [])

const most = 200

/** remember puts an expression that was answered in front. */
export function remember(expr: string) {
  const all = earlier.get()
  if (all[0] !== expr) earlier.set([expr, ...all.filter((e) => e !== expr)].slice(0, most))
}

/** Way leads back through earlier expressions, from the text that was there, which is the place 0. */
export class Way {
  private place = 0
  private draft = ''

  /** go is the text so many places farther back, if there is one. */
  go(by: number, text: string, all: string[]): string | undefined {
    if (this.place === 0) this.draft = text
    const found = [this.draft, ...all.filter((e) => e !== this.draft)][this.place + by]
    if (found !== undefined) this.place += by
    return found
  }

  /** away is whether the text is an earlier one. */
  get away(): boolean {
    return this.place > 0
  }

  /** begin has the way begin at what is written now. */
  begin() {
    this.place = 0
  }
}
