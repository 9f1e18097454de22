import { useLayoutEffect, useState } from 'preact/hooks'

/** Store is a value that several parts of the page share. */
export class Store<T> {
  private readers = new Set<() => void>()

  constructor(private value: T) {}

  get(): T {
    return this.value
  }

  set(value: T) {
    this.value = value
    for (const notify of this.readers) notify()
  }

  /** listen calls a function after each change, until the function that it returns is called. */
  listen(notify: () => void): () => void {
    this.readers.add(notify)
    return () => void this.readers.delete(notify)
  }
}

/** useStore returns the value of a store, and renders the component again when it changes. */
export function useStore<T>(store: Store<T>): T {
  const [value, set] = useState(() => store.get())
  useLayoutEffect(() => {
    const read = () => set(() => store.get())
    read()
    return store.listen(read)
  }, [store])
  return value
}
