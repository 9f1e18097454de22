import { Component, createRef, type ComponentChildren } from 'preact'
import { useEffect, useMemo, useRef } from 'preact/hooks'
import './rows.css'

/** Column of a list. Its width is one of CSS's grid-template-columns, such as 90px or minmax(120px, 2fr). */
export interface Column {
  title: string
  width: string
  number?: boolean
  /**
   * Where the cell goes on a phone. The name and the state share the first line, and each text has a line of its own. The last line
   * has the cells without a kind, below their titles, and the actions.
   */
  kind?: 'name' | 'state' | 'text' | 'actions'
}

/** Row is how a thing is shown. */
export interface Row {
  /** One for each column. */
  cells: ComponentChildren[]
  /** A heading above the cells, for the first row of a group. */
  above?: ComponentChildren
  /** A line of its own below the cells, for text that is long and must be read, such as an error. */
  below?: ComponentChildren
  /** CSS classes. With "whole" no text of the row is cut. */
  kind?: string
}

export interface RowsProps<T> {
  /** Names the list to those who can't see it. */
  label: string
  columns: Column[]
  items: T[]
  /** A thing keeps its key when the list is asked for again. No two have the same. One that takes the place of another has a key that begins with the other's, or the other way round. */
  keyOf: (item: T) => string
  /** The same function each time, for instance from outside the component or by useCallback: then only things that changed are drawn again. */
  row: (item: T) => Row
  /**
   * Whether a thing, asked for again, shows the same but for times that pass: rows that nobody sees are then left as they are. Cells of such a list have
   * no state of their own, since the row of one thing may become that of another.
   */
  same?: (a: T, b: T) => boolean
}

const size = 15 // rows that are drawn together: two of them fill a window, and a key of a search draws no more than can be seen
const height = 24 // of a row with one line, in pixels
const atOnce = 2 // parts that are drawn without delay, since they are seen first
const most = 667 // parts that are drawn before anybody has scrolled to them
const patience = 6 // ms that a key waits at most while parts are drawn that nobody sees
const few = 12 // rows of which no text is cut

/**
 * Rows is a table that may have thousands of rows. They are all there, for the browser's own search, for marking and for copying: what is
 * seen is drawn at once, the rest part by part while the browser has time. Of more than 10,000 rows the last are there while they are near.
 */
export function Rows<T>({ label, columns, items, keyOf, row, same = identical }: RowsProps<T>) {
  const turns = useMemo(() => new Turns(), [])
  useEffect(() => () => turns.end(), [turns])
  // Parts that a search leaves empty stay, hidden, since it takes long to take out many rows: they are emptied when there is time.
  const kept = useRef(0)
  const count = (kept.current = Math.max(kept.current, Math.ceil(items.length / size)))
  const parts = Array.from({ length: count }, (_, i) => (
    <Part key={i} place={i} items={items.slice(i * size, (i + 1) * size)} columns={columns} keyOf={keyOf} row={row} same={same} turns={turns} />
  ))
  return (
    <table role="table" aria-label={label} class={'rows' + (items.length <= few ? ' few' : '')} style={{ '--columns': columns.map((c) => c.width).join(' ') }}>
      <thead role="rowgroup">
        <tr role="row">
          {columns.map((c) => (
            <th key={c.title} role="columnheader" class={classOf(c)}>
              {c.title}
            </th>
          ))}
        </tr>
      </thead>
      {parts}
    </table>
  )
}

const classOf = (c?: Column) => (c?.number ? 'number' : c?.kind && `rows-${c.kind}`)

const identical = (a: unknown, b: unknown) => a === b

/** Turns says when parts that nobody sees are drawn. */
class Turns {
  private waiting = new Set<Drawn>()
  private parts = new Map<Element, Drawn>()
  private scheduled = false
  private near = new IntersectionObserver((all) => all.forEach((e) => this.parts.get(e.target)?.moved(e.isIntersecting)))
  private held?: Held
  private lost = false

  /** watch tells a part when it comes near to the window, until what it returns is called. */
  watch(at: Element, part: Drawn): () => void {
    this.parts.set(at, part)
    this.near.observe(at)
    return () => {
      this.near.unobserve(at)
      this.parts.delete(at)
      this.waiting.delete(part)
    }
  }

  /** hide hides a part or shows it. One that is hidden has no height, and would be near wherever the window is. */
  hide(at: HTMLElement, hidden: boolean) {
    at.hidden = hidden
    if (hidden) this.near.unobserve(at)
    else this.near.observe(at)
  }

  later(part: Drawn) {
    this.waiting.add(part)
    this.schedule()
  }

  done(part: Drawn) {
    this.waiting.delete(part)
  }

  /** hold remembers which link or button has the focus before its row is drawn again, perhaps in another part. */
  hold(at: Held) {
    this.held = at
    this.lost = true
  }

  /** restore gives the focus back when a part has been drawn, unless it has stayed or somebody has gone on. */
  restore(drawn: Drawn) {
    if (!this.held) return
    if (document.activeElement === document.body) {
      const places = this.lost ? [...this.parts.values()] : [drawn] // The row may have been drawn at its new place before.
      this.lost = false
      const { key } = this.held
      const find = (is: (k: string) => boolean) => places.map((part) => part.find(is)).find(Boolean)
      const row = find((k) => k === key) ?? find((k) => k.startsWith(key) || key.startsWith(k))
      if (!row) return // It is drawn later.
      focusable(row)[this.held.nth]?.focus({ preventScroll: true })
    }
    this.held = undefined
  }

  end() {
    this.waiting.clear()
    this.near.disconnect()
  }

  private schedule() {
    if (this.scheduled || !this.waiting.size) return
    this.scheduled = true
    if ('requestIdleCallback' in window) requestIdleCallback(this.next, { timeout: 500 })
    else setTimeout(this.next, 20)
  }

  private next = () => {
    this.scheduled = false
    const end = performance.now() + patience
    do {
      const [part] = this.waiting
      if (!part) return
      this.waiting.delete(part)
      part.draw()
    } while (performance.now() < end)
    this.schedule()
  }
}

interface Drawn {
  draw: () => void
  moved: (near: boolean) => void
  /** find is the first row with such a key, if it is drawn here. */
  find: (is: (key: string) => boolean) => Element | undefined
}

/** Held is a link or a button of a row, by its place in it. */
interface Held {
  key: string
  nth: number
}

const focusable = (row: Element) => [...row.querySelectorAll<HTMLElement>('a, button')]

interface PartProps<T> extends Omit<Required<RowsProps<T>>, 'label'> {
  place: number
  turns: Turns
}

/** Part is some rows that follow each other. */
class Part<T> extends Component<PartProps<T>> implements Drawn {
  private near = false
  private wanted = this.props.place < atOnce
  private shown?: PartProps<T> // what is there, which may be older than the props
  private before?: PartProps<T> // what was there before
  private body = createRef<HTMLTableSectionElement>()
  private leave = () => {}
  private places = new Map<string, number>() // by the key of a thing: the key of its row

  componentDidMount() {
    this.leave = this.props.turns.watch(this.body.current!, this)
    if (!this.wanted) this.wait()
  }

  componentWillUnmount() {
    this.leave()
  }

  shouldComponentUpdate(next: PartProps<T>): boolean {
    const empty = !next.items.length
    const first = next.place < atOnce
    if (this.body.current!.hidden !== empty) {
      next.turns.hide(this.body.current!, empty)
      this.near = false
    }
    // The first rows stay even then: the next key may need them at once.
    if (empty && first) return false
    if (empty && next.place >= most) {
      this.wanted = false
      return true
    }
    const seen = !empty && (this.near || first)
    const old = this.shown
    const same = seen ? identical : next.same
    if (old && old.row === next.row && old.columns === next.columns && old.items.length === next.items.length && old.items.every((v, i) => same(v, next.items[i]!))) {
      next.turns.done(this)
      return false
    }
    if (seen || !old) return true // What is not drawn yet has another height.
    this.wait()
    return false
  }

  getSnapshotBeforeUpdate() {
    const item = this.focused(this.before)
    const at = document.activeElement as HTMLElement
    if (item) this.props.turns.hold({ key: this.props.keyOf(item), nth: focusable(at.closest('tr')!).indexOf(at) })
    return null
  }

  /** focused is the thing whose row has the focus, of those that are there. */
  private focused(there?: PartProps<T>): T | undefined {
    const row = document.activeElement?.closest('tr')
    return row && row.parentElement === this.body.current ? there?.items[[...this.body.current!.children].indexOf(row)] : undefined
  }

  componentDidUpdate() {
    this.props.turns.restore(this)
  }

  find(is: (key: string) => boolean): Element | undefined {
    if (this.body.current?.hidden) return undefined
    const i = this.shown?.items.findIndex((item) => is(this.shown!.keyOf(item))) ?? -1
    return this.body.current?.children[i]
  }

  private wait() {
    if (this.props.place < most) this.props.turns.later(this)
  }

  draw() {
    this.wanted = true
    this.forceUpdate()
  }

  moved(near: boolean) {
    this.near = near
    if (near && this.shown !== this.props) this.draw()
    if (!near && this.props.place >= most && this.wanted) {
      this.wanted = false
      this.forceUpdate()
    }
  }

  render(props: PartProps<T>) {
    const high = props.items.length * height + 'px'
    this.before = this.shown
    if (!this.wanted) {
      this.shown = undefined
      return <tbody ref={this.body} role="rowgroup" style={{ height: high }} />
    }
    const focused = this.focused(this.before)
    this.shown = props
    this.places = props.same === identical ? new Map() : assign(this.places, props.items.map(props.keyOf), focused && props.keyOf(focused))
    props.turns.done(this)
    return (
      <tbody ref={this.body} role="rowgroup" class="part" style={{ height: '', containIntrinsicHeight: 'auto ' + high }}>
        {props.items.map((item) => {
          const key = props.keyOf(item)
          return <One key={this.places.get(key) ?? key} item={item} columns={props.columns} row={props.row} />
        })}
      </tbody>
    )
  }
}

/**
 * assign gives each thing a row: the one that it had, or else one whose thing is gone, since it is quicker to change a row than to make one. Nobody gets
 * the row that has the focus.
 */
export function assign(before: Map<string, number>, keys: string[], focused?: string): Map<string, number> {
  const stay = new Set(keys)
  const free = [...before].filter(([key]) => !stay.has(key) && key !== focused).map(([, row]) => row)
  let fresh = Math.max(-1, ...before.values()) + 1
  return new Map(keys.map((key) => [key, before.get(key) ?? free.shift() ?? fresh++]))
}

type OneProps<T> = Pick<RowsProps<T>, 'columns' | 'row'> & { item: T }

/** One is a row, drawn again only when its thing is another. */
class One<T> extends Component<OneProps<T>> {
  shouldComponentUpdate(next: OneProps<T>): boolean {
    return next.item !== this.props.item || next.row !== this.props.row || next.columns !== this.props.columns
  }

  render({ item, columns, row }: OneProps<T>) {
    const { above, cells, below, kind } = row(item)
    return (
      <tr role="row" class={kind}>
        {above != null && (
          <td role="cell" class="above">
            {above}
          </td>
        )}
        {cells.map((c, i) => (
          <td key={i} role="cell" class={classOf(columns[i])} data-name={columns[i]?.kind ? undefined : columns[i]?.title}>
            {c}
          </td>
        ))}
        {below != null && (
          <td role="cell" class="below">
            {below}
          </td>
        )}
      </tr>
    )
  }
}
