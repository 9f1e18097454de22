import { completionStatus } from '@codemirror/autocomplete'
import { syntaxTree } from '@codemirror/language'
import { type EditorState, StateEffect, StateField } from '@codemirror/state'
import { EditorView, hoverTooltip, showTooltip, type Tooltip } from '@codemirror/view'
import { type Description, functionAt } from './functions'

/** helpElement shows a function's signature and what it does. */
export function helpElement({ signature, text }: Description): HTMLElement {
  const help = Object.assign(document.createElement('div'), { className: 'cm-help' })
  help.append(Object.assign(document.createElement('code'), { textContent: signature }), text)
  return help
}

function helpAt(state: EditorState, position: number): Tooltip | null {
  const found = functionAt(syntaxTree(state), state.doc.toString(), position)
  return found ? { pos: found.from, end: found.to, above: true, create: () => ({ dom: helpElement(found) }) } : null
}

const follow = StateEffect.define<boolean>()

// Only a cursor that the user has placed gets help, and only while the editor has the focus.
const following = StateField.define({
  create: () => false,
  update: (on, t) =>
    t.effects.find((e) => e.is(follow))?.value ??
    (t.docChanged ? t.isUserEvent('input') || t.isUserEvent('delete') : on || t.isUserEvent('select')),
})

function helpAtCursor(state: EditorState): Tooltip | null {
  const { empty, head } = state.selection.main
  return state.field(following) && empty && completionStatus(state) !== 'active' ? helpAt(state, head) : null
}

/** hideHelp closes the help at the cursor until the cursor moves. */
export const hideHelp = (editor: EditorView) => editor.dispatch({ effects: follow.of(false) })

/** functionHelp explains the function at the cursor, and the one under the pointer. */
export const functionHelp = [
  following,
  EditorView.focusChangeEffect.of((_, focused) => (focused ? null : follow.of(false))),
  showTooltip.compute(['doc', 'selection', following], helpAtCursor),
  hoverTooltip(
    ({ state }, position) => {
      const help = helpAt(state, position)
      return help?.pos === helpAtCursor(state)?.pos ? null : help
    },
    { hideOnChange: true },
  ),
]
