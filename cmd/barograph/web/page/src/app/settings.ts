import { Store, useStore } from './store'

/** Setting is a choice that this browser remembers. Without storage, or with something else in it, it lasts until the page is closed. */
export class Setting<T> extends Store<T> {
  private key: string

  constructor(name: string, first: T) {
    super(first)
    this.key = `barograph.${name}`
    try {
      const saved = localStorage.getItem(this.key)
      if (saved !== null) super.set(JSON.parse(saved))
    } catch {
      // The first value stays.
    }
  }

  override set(value: T) {
    try {
      localStorage.setItem(this.key, JSON.stringify(value))
    } catch {
      // The value is only kept in memory.
    }
    super.set(value)
  }
}

/** useSetting returns the value of a setting, and renders the component again when it changes. */
export const useSetting = <T>(setting: Setting<T>): T => useStore(setting)

/** utc shows times in UTC rather than in the browser's time zone. */
export const utc = new Setting('utc', false)

/** theme is auto, which follows the system, light or dark. */
export const theme = new Setting<'auto' | 'light' | 'dark'>('theme', 'auto')
