import { EditorView } from '@codemirror/view'

/** editorTheme has the page's colours: variables reach into the shadow root, the page's style sheet does not. */
export const editorTheme = EditorView.theme({
  '&': { fontSize: '14px', backgroundColor: 'transparent' },
  '&.cm-focused': { outline: 'none' },
  '.cm-scroller': { fontFamily: 'var(--mono)', lineHeight: '1.5' },
  '.cm-content': { padding: '6px 0', caretColor: 'var(--text)' },
  '.cm-line': { padding: '0 9px' },
  '.cm-cursor': { borderLeftColor: 'var(--text)' },
  '.cm-placeholder': { color: 'var(--dim)' },
  '&.cm-focused > .cm-scroller > .cm-selectionLayer .cm-selectionBackground, .cm-selectionBackground': {
    background: 'color-mix(in srgb, var(--accent) 30%, transparent)',
  },
  '&.cm-focused .cm-matchingBracket': { background: 'none', outline: '1px solid var(--dim)' },
  '&.cm-focused .cm-nonmatchingBracket': { background: 'none', outline: '1px solid var(--bad)' },
  // CodeMirror marks faults with an image that the security policy refuses.
  '.cm-lintRange-error, .cm-lintRange-warning': { backgroundImage: 'none', textDecoration: 'underline wavy var(--bad)', textDecorationSkipInk: 'none' },
  '.cm-lintPoint::after': { borderBottomColor: 'var(--bad)' },
  // The list stands below the underscores of the line.
  '.cm-tooltip': { marginTop: '4px', border: '1px solid var(--edge)', borderRadius: 'var(--radius)', background: 'var(--back)', boxShadow: 'var(--shadow)', color: 'var(--text)', maxWidth: '94vw' },
  '.cm-tooltip.cm-tooltip-above': { marginTop: '-8px' },
  '.cm-help': { maxWidth: 'min(52ch, 94vw)', padding: '6px 10px', fontSize: '13px', whiteSpace: 'normal' },
  '.cm-tooltip.cm-help': { pointerEvents: 'none' }, // What it covers can still be clicked.
  '.cm-help code': { display: 'block', color: 'var(--accent)', fontFamily: 'var(--mono)' },
  '.cm-completionInfo .cm-help': { padding: '2px' },
  '.cm-tooltip.cm-tooltip-autocomplete > ul': { padding: '4px 0', fontFamily: 'var(--mono)', fontSize: '13px', maxHeight: '22em', maxWidth: '94vw' },
  '.cm-tooltip.cm-tooltip-autocomplete > ul > li': { padding: '3px 10px' },
  '.cm-tooltip-autocomplete ul li[aria-selected]': { background: 'var(--accent)', color: 'var(--back)' },
  '.cm-completionMatchedText': { textDecoration: 'none', fontWeight: '600' },
  '.cm-completionDetail': { color: 'var(--dim)', fontStyle: 'normal', marginLeft: '1em' },
  'li[aria-selected] .cm-completionDetail': { color: 'inherit' },
  '.cm-tooltip.cm-completionInfo': { width: 'max-content', marginTop: '0', padding: '4px 8px', maxWidth: '44ch' },
  '.cm-diagnostic': { padding: '3px 8px', whiteSpace: 'pre-wrap', borderLeft: '3px solid var(--bad)' },
})
