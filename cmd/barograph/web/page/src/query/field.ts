import type { Fault } from './fault'
import type { Way } from './history'

export interface EditorProps {
  /** The expression that was run last. The text in the editor becomes it when it changes. */
  value: string
  /** The regions whose metrics and labels are completed. */
  region?: string
  fault?: Fault
  focused?: boolean
  /** Something more urgent goes on: the colours and completions of the editor are loaded after it. */
  wait: boolean
  onInput(expr: string): void
  onRun(expr: string): void
  onStop(): void
  /** Earlier expressions, the last one first, which the key Up leads back to. */
  earlier(): string[]
}

/** Field is what an expression is written in. */
export interface Field {
  text(): string
  /** The place of the cursor in the text. */
  cursor(): number
  focused(): boolean
  set(text: string): void
  /** judge looks for faults again: the node has answered. */
  judge(): void
  close(): void
}

/** Writing is what fields share with the page: the present properties, and the expression that was run from here last. */
export interface Writing {
  now: { current: EditorProps }
  own: { current: string }
  way: Way
}
