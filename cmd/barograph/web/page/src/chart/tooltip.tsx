import { useLayoutEffect, useRef } from 'preact/hooks'
import { showTime } from '../app/time'
import type { Window } from './pointer'

/** Item is a value under the pointer. */
export interface Item {
  key: string
  name: string
  value: string
  colour?: string
  yesterday?: string
}

interface TooltipProps {
  time: number
  /** A remark beside the time. */
  remark?: string
  exemplar?: string
  items: Window<Item>
  marked?: string
  /** The area between the axes, and the pointer's distance from its left edge. */
  box: DOMRect
  left: number
}

// The distances from the pointer and from the edges of the window, in pixels.
const [offset, margin] = [14, 8]

/** Tooltip shows the values under the pointer. It is in the browser's top layer, so that no card clips it. */
export function Tooltip({ time, remark, exemplar, items, marked, box, left }: TooltipProps) {
  const ref = useRef<HTMLDivElement>(null)
  useLayoutEffect(() => ref.current?.showPopover(), [])
  useLayoutEffect(() => {
    const tip = ref.current
    if (!tip) return
    const { clientWidth, clientHeight } = document.documentElement
    const [width, height, pointer] = [tip.offsetWidth, tip.offsetHeight, box.left + left]
    const sides = [pointer + offset, pointer - offset - width]
    if (left > box.width / 2) sides.reverse()
    const beside = clientWidth > 600 ? sides.find((x) => x >= margin && x + width <= clientWidth - margin) : undefined
    // On a phone it lies below the graph, where no finger covers it.
    const x = beside ?? Math.max(margin, Math.min(pointer - width / 2, clientWidth - margin - width))
    const y = beside === undefined ? box.bottom + 24 : Math.max(margin, Math.min(box.top + margin, clientHeight - margin - height))
    tip.style.translate = `${Math.round(x + scrollX)}px ${Math.round(y + scrollY)}px`
  })
  return (
    <div class="graph-pointed" popover="manual" ref={ref} aria-hidden="true">
      <p class="graph-pointed-head">
        <b>{showTime(time)}</b>
        {remark && <span class="dim">{remark}</span>}
      </p>
      {exemplar && <p class="graph-pointed-dot">◆ {exemplar}</p>}
      {items.before > 0 && <p class="dim">{items.before} higher</p>}
      {items.shown.map((x) => (
        <p key={x.key} data-marked={x.key === marked || undefined}>
          {x.colour && <Swatch colour={x.colour} />}
          <span class="graph-pointed-name">{x.name}</span>
          {x.yesterday && <span class="dim">yesterday {x.yesterday}</span>}
          <span class="number">{x.value}</span>
        </p>
      ))}
      {items.after > 0 && <p class="dim">{items.after} lower</p>}
    </div>
  )
}

/** Swatch shows the colour of a series. */
export function Swatch({ colour }: { colour: string }) {
  return <i class="swatch" style={{ color: colour }} />
}
