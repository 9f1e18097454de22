import { acceptCompletion, autocompletion, closeBrackets, closeBracketsKeymap, closeCompletion, completionKeymap, type CompletionResult, completionStatus, moveCompletionSelection, selectedCompletion, startCompletion } from '@codemirror/autocomplete'
import { defaultKeymap, history, historyKeymap, insertNewlineAndIndent } from '@codemirror/commands'
import { bracketMatching, HighlightStyle, syntaxHighlighting, syntaxTree } from '@codemirror/language'
import { type Diagnostic, forceLinting, linter } from '@codemirror/lint'
import { EditorState, Prec, StateEffect } from '@codemirror/state'
import { drawSelection, EditorView, highlightSpecialChars, keymap, placeholder } from '@codemirror/view'
import { tags } from '@lezer/highlight'
import { type CompleteStrategy, newCompleteStrategy, PromQLExtension } from '@prometheus-io/codemirror-promql'
import { requestHeaders } from '../app/api'
import { escape } from '../app/escape'
import { editorTheme } from './editortheme'
import type { Fault } from './fault'
import type { Field, Writing } from './field'
import { functionHelp, helpElement, hideHelp } from './functionhelp'
import { descriptions } from './functions'
import { hint } from './plainfield'

const colours = HighlightStyle.define([
  { tag: [tags.keyword, tags.operatorKeyword, tags.modifier, tags.operator], color: 'var(--accent)' },
  { tag: tags.function(tags.variableName), color: 'var(--accent)' },
  { tag: tags.string, color: 'var(--good)' },
  { tag: [tags.number, tags.bool], color: 'var(--warn)' },
  { tag: tags.labelName, color: 'var(--text)' },
  { tag: tags.comment, color: 'var(--dim)', fontStyle: 'italic' },
])

/** judged says that the node has answered, so that faults are looked for again. */
const judged = StateEffect.define<null>()

/** openEditor opens CodeMirror in place of the field before it, with what was typed there. In a shadow root it uses style sheets that the server's security policy allows. */
export function openEditor(root: ShadowRoot, writing: Writing, before: Field): Field {
  const { now, own, way } = writing
  const editor = new EditorView({
    parent: root,
    root,
    state: EditorState.create({ doc: before.text(), selection: { anchor: before.cursor() }, extensions: extensions(writing) }),
  })
  if (before.focused()) {
    editor.focus()
    if (before.text().trim() !== own.current && !way.away) startCompletion(editor)
  }
  before.close()
  const field: Field = {
    text: () => editor.state.doc.toString(),
    cursor: () => editor.state.selection.main.head,
    focused: () => editor.hasFocus,
    set: (text) => editor.dispatch({ changes: { from: 0, to: editor.state.doc.length, insert: text } }),
    judge() {
      editor.dispatch({ effects: judged.of(null) })
      forceLinting(editor)
    },
    close: () => editor.destroy(),
  }
  if (now.current.fault) field.judge()
  return field
}

function extensions({ now, own, way }: Writing) {
  // Each region has its own cache of names.
  const completers = new Map<string | undefined, CompleteStrategy>()
  const promql = new PromQLExtension().activateLinter(false).setComplete({
    completeStrategy: {
      promQL(context) {
        const { region } = now.current
        const complete = completers.get(region) ?? newCompleteStrategy({ remote: { url: region ? `partial/region/${encodeURIComponent(region)}` : '.', requestHeaders } })
        completers.set(region, complete)
        const result = complete.promQL(context)
        return result instanceof Promise ? result.then(presentCompletions) : presentCompletions(result)
      },
    },
  })
  const syntax = promql.getLinter().promQL()
  const go = (by: number) => (editor: EditorView) => {
    const line = editor.state.doc.lineAt(editor.state.selection.main.head).number
    if (completionStatus(editor.state) || line !== (by > 0 ? 1 : editor.state.doc.lines)) return false
    const insert = way.go(by, editor.state.doc.toString(), now.current.earlier())
    if (insert === undefined) return false
    editor.dispatch({ changes: { from: 0, to: editor.state.doc.length, insert }, selection: { anchor: insert.length }, userEvent: 'earlier' })
    return true
  }
  const run = (editor: EditorView) => {
    closeCompletion(editor)
    hideHelp(editor)
    way.begin()
    own.current = editor.state.doc.toString().trim()
    now.current.onRun(own.current)
    return true
  }
  return [
    Prec.highest(
      keymap.of([
        // A completion is taken only when it was chosen: by arrows and Enter, by Tab, or by mouse.
        { key: 'Enter', run: (editor) => acceptCompletion(editor) || run(editor), shift: insertNewlineAndIndent },
        { key: 'Mod-Enter', run },
        {
          key: 'Tab',
          run: (editor) => {
            if (completionStatus(editor.state) !== 'active') return false
            if (!selectedCompletion(editor.state)) moveCompletionSelection(true)(editor)
            return acceptCompletion(editor)
          },
        },
        {
          key: 'Escape',
          run: (editor) => {
            // A list that is still to come is not what somebody wants to close.
            const listed = completionStatus(editor.state) === 'active'
            closeCompletion(editor)
            hideHelp(editor)
            if (!listed) now.current.onStop()
            return true
          },
        },
        { key: 'ArrowUp', run: go(1) },
        { key: 'ArrowDown', run: go(-1) },
      ]),
    ),
    keymap.of([...closeBracketsKeymap, ...defaultKeymap, ...historyKeymap, ...completionKeymap]),
    history(),
    drawSelection(),
    highlightSpecialChars(),
    closeBrackets(),
    bracketMatching(),
    autocompletion({ selectOnOpen: false, interactionDelay: 0, icons: false }),
    promql.asExtension(),
    functionHelp,
    linter((editor) => refused(editor, now.current.fault) ?? syntax(editor), {
      // On a busy machine the text may have been parsed in part at first.
      needsRefresh: (u) => syntaxTree(u.startState) !== syntaxTree(u.state) || u.transactions.some((t) => t.effects.some((e) => e.is(judged))),
    }),
    syntaxHighlighting(colours),
    placeholder(hint),
    EditorView.lineWrapping,
    // Chats and wikis have other spaces and quotes than PromQL.
    EditorView.clipboardInputFilter.of((text) => (text.includes('"') ? text : text.replace(/[“”„]/g, '"')).replaceAll('\u00a0', ' ')),
    EditorView.contentAttributes.of({ 'aria-label': 'Expression', spellcheck: 'false', autocorrect: 'off', autocapitalize: 'off' }),
    EditorView.updateListener.of((u) => {
      if (!u.docChanged) return
      if (!u.transactions.some((t) => t.isUserEvent('earlier'))) way.begin()
      now.current.onInput(u.state.doc.toString())
    }),
    editorTheme,
  ]
}

/** presentCompletions explains functions, and escapes what the list shows, since Preact does not render it. A completion still inserts the exact value. */
function presentCompletions(result: CompletionResult | null): CompletionResult | null {
  if (!result) return null
  const options = result.options.map((o) => {
    const description = (o.detail === 'function' || o.detail === 'aggregation') && descriptions.get(o.label)
    if (description) return { ...o, info: () => helpElement(description) }
    const label = escape(o.label)
    const info = typeof o.info === 'string' ? escape(o.info) : o.info
    return { ...o, displayLabel: label === o.label ? o.displayLabel : label, info }
  })
  return { ...result, options }
}

/** refused marks the place that the node named, until the text is another. */
function refused(editor: EditorView, fault: Fault | undefined): Diagnostic[] | undefined {
  const text = editor.state.doc.toString()
  if (!fault || fault.expr !== text.trim()) return undefined
  const from = Math.min(text.search(/\S|$/) + fault.at, Math.max(0, text.length - 1))
  const word = /^[\w:.]+|^./.exec(text.slice(from))
  return [{ from, to: from + (word?.[0].length ?? 0), severity: 'error', message: escape(fault.message) }]
}
