import { useEffect, useLayoutEffect, useRef } from 'preact/hooks'
import type { EditorProps, Field, Writing } from './field'
import { Way } from './history'
import { plainField } from './plainfield'

/** Editor is for one expression. It is a plain field until CodeMirror is loaded, which is two thirds of the page's script. */
export function Editor(props: EditorProps) {
  const host = useRef<HTMLDivElement>(null)
  const field = useRef<Field | undefined>(undefined)
  const now = useRef(props)
  now.current = props
  const own = useRef(props.value)
  const writing = useRef<Writing>({ now, own, way: new Way() })
  const ready = useRef(false)
  ready.current ||= !props.wait

  useLayoutEffect(() => {
    field.current = plainField(host.current!.attachShadow({ mode: 'open' }), writing.current)
    return () => {
      field.current!.close()
      field.current = undefined
    }
  }, [])

  useEffect(() => {
    if (!ready.current) return
    import('./codemirror').then(
      ({ openEditor }) => field.current && (field.current = openEditor(host.current!.shadowRoot!, writing.current, field.current)),
      () => {}, // The plain field does, too.
    )
  }, [ready.current])

  useEffect(() => {
    // What was run from here is not set again: people may have typed on.
    if (props.value === own.current) return
    own.current = props.value
    if (field.current!.text() !== props.value) field.current!.set(props.value)
  }, [props.value])

  const { expr, at } = props.fault ?? {}
  useEffect(() => field.current!.judge(), [expr, at])

  return <div class="query-editor" ref={host} />
}
