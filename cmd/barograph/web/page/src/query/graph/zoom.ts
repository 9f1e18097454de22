import { useEffect, useRef, useState } from 'preact/hooks'

type Range = [start: number, end: number]

/** useZoom asks for ranges and knows the way back. A range that was chosen elsewhere on the page ends it. From the first range, the way back leads to one twice as long. */
export function useZoom(start: number, end: number, step: number, onRange: (start: number, end: number) => void) {
  const [left, setLeft] = useState<Range[]>([])
  const wanted = useRef<Range | undefined>(undefined)
  useEffect(() => {
    const [from, to] = wanted.current ?? [0, 0]
    // The page may round a range to steps.
    if (Math.abs(from - start) > 2 * step || Math.abs(to - end) > 2 * step) setLeft([])
  }, [start, end])
  const want = (range: Range) => {
    wanted.current = range
    onRange(...range)
  }
  return {
    zoomed: left.length > 0,
    zoom(from: number, to: number) {
      setLeft([...left, [start, end]])
      want([from, Math.max(to, from + 1000)])
    },
    back() {
      setLeft(left.slice(0, -1))
      want(left.at(-1) ?? [start - (end - start) / 2, Math.min(end + (end - start) / 2, Math.max(end, Date.now()))])
    },
  }
}
