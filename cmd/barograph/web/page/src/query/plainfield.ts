import type { Field, Writing } from './field'

/** hint stands in an empty field. */
export const hint = 'PromQL, such as rate(http_requests_total[5m])'

// As CodeMirror has it by editortheme.ts, so that nothing moves when that comes.
const style = {
  display: 'block',
  width: '100%',
  padding: '6px 9px',
  border: '0',
  outline: 'none',
  resize: 'none',
  overflow: 'hidden',
  color: 'inherit',
  background: 'none',
  font: '14px/1.5 var(--mono)',
  boxSizing: 'border-box',
  overflowWrap: 'anywhere',
  fieldSizing: 'content',
}

/** plainField is a field without colours and completions. */
export function plainField(root: ShadowRoot, { now, own, way }: Writing): Field {
  const area = document.createElement('textarea')
  Object.assign(area.style, style)
  Object.assign(area, { rows: 1, value: now.current.value, placeholder: hint, spellcheck: false, autocapitalize: 'off', ariaLabel: 'Expression' })
  const fit = () => {
    if (CSS.supports('field-sizing', 'content')) return
    area.style.height = 'auto' // Else it would never be less high than it was.
    area.style.height = area.scrollHeight + 'px'
  }
  area.addEventListener('input', () => {
    way.begin()
    fit()
    now.current.onInput(area.value)
  })
  area.addEventListener('keydown', (e) => {
    if (e.key === 'Escape') now.current.onStop()
    if (e.key === 'ArrowUp' || e.key === 'ArrowDown') {
      const beyond = e.key === 'ArrowUp' ? area.value.slice(0, area.selectionEnd) : area.value.slice(area.selectionEnd)
      const text = beyond.includes('\n') ? undefined : way.go(e.key === 'ArrowUp' ? 1 : -1, area.value, now.current.earlier())
      if (text === undefined) return
      e.preventDefault()
      area.value = text
      fit()
      now.current.onInput(text)
    }
    if (e.key !== 'Enter' || e.shiftKey || e.isComposing) return
    e.preventDefault()
    way.begin()
    own.current = area.value.trim()
    now.current.onRun(own.current)
  })
  root.append(area)
  fit()
  if (now.current.focused) area.focus()
  return {
    text: () => area.value,
    cursor: () => area.selectionEnd,
    focused: () => root.activeElement === area,
    set(text) {
      area.value = text
      fit()
    },
    judge() {},
    close: () => area.remove(),
  }
}
