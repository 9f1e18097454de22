/** Choice is which series the legend lets through: only those, or all but those. */
export interface Choice {
  only: boolean
  keys: ReadonlySet<string>
}

export const everything: Choice = { only: false, keys: new Set() }

/** initialChoice lets through all lines but the hidden ones. */
export function initialChoice(lines: { key: string; hidden?: boolean }[]): Choice {
  return { only: false, keys: new Set(lines.filter((l) => l.hidden).map((l) => l.key)) }
}

export function chosen(choice: Choice, key: string): boolean {
  return choice.keys.has(key) === choice.only
}

/** isolate shows one series alone, or returns to the initial choice if it is alone. */
export function isolate(choice: Choice, key: string, initial = everything): Choice {
  return choice.only && choice.keys.size === 1 && choice.keys.has(key) ? initial : { only: true, keys: new Set([key]) }
}

/** toggle hides a series, or shows it again. */
export function toggle(choice: Choice, key: string): Choice {
  const keys = new Set(choice.keys)
  if (!keys.delete(key)) keys.add(key)
  return keys.size ? { only: choice.only, keys } : everything
}
