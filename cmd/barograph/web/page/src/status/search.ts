import { go, usePlace } from '../app/place'

/** useSearch is what is searched for, which the link has. */
export function useSearch(page: string): [string, (text: string) => void] {
  const text = usePlace().params.get('search') ?? ''
  return [text, (search) => go(page, search ? { search } : {}, true)]
}
