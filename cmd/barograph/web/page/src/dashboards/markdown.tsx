// Renders Markdown as elements, never as HTML. Variables are filled in after parsing, so their values stay text.
import { Lexer, type MarkedToken, type Token } from 'marked'
import { type ComponentChildren, h } from 'preact'
import { useMemo } from 'preact/hooks'
import { inText, type Scope } from './interpolate'
import { attributesOf, hrefOf } from './links'

// Longer text is shown as it is, since parsing it could take long.
const maxLength = 20_000

/** decoded replaces entities such as &copy;. The parser only gets to see one entity at a time. */
const decoded = (text: string) =>
  text.replace(/&#?\w+;/g, (entity) => new DOMParser().parseFromString(entity, 'text/html').body.textContent || ' ')

function render(tokens: Token[] | undefined, scope: Scope): ComponentChildren {
  return (tokens as MarkedToken[] | undefined)?.map((token) => {
    const inner = 'tokens' in token && token.tokens ? render(token.tokens, scope) : undefined
    switch (token.type) {
      case 'heading': // The panel's title is a heading of level 3.
        return h('h4', { class: token.depth <= 2 ? 'is-large' : undefined }, inner)
      case 'paragraph':
        return h('p', null, inner)
      case 'blockquote':
      case 'strong':
      case 'em':
      case 'del':
      case 'br':
      case 'hr':
        return h(token.type, null, inner)
      case 'code':
        return h('pre', null, inText(token.text, scope))
      case 'codespan':
        return h('code', null, inText(token.text, scope))
      case 'list': {
        const items = token.items.map((item) => h('li', null, render(item.tokens, scope)))
        return token.ordered ? h('ol', { start: token.start || 1 }, items) : h('ul', null, items)
      }
      case 'checkbox':
        return token.checked ? '☑ ' : '☐ '
      case 'table': {
        const row = (cells: typeof token.header) =>
          h(
            'tr',
            null,
            cells.map((cell) => h(cell.header ? 'th' : 'td', null, render(cell.tokens, scope))),
          )
        return h('table', null, h('thead', null, row(token.header)), h('tbody', null, token.rows.map(row)))
      }
      // An image is only linked to: loading it would tell another site who looks at the dashboard.
      case 'image':
      case 'link': {
        const href = hrefOf(decoded(token.href), scope)
        const label = token.text ? (inner ?? token.text) : token.href
        return href ? h('a', attributesOf(href), label) : label
      }
      case 'html':
        if (/^<br\s*\/?>\s*$/i.test(token.text)) return h('br', null)
        return /^<!--(?:(?!-->).)*-->\s*$/s.test(token.text) ? null : h(token.block ? 'p' : 'span', null, inText(token.text, scope))
      case 'text':
      case 'escape':
        return inner ?? inText(decoded(token.text), scope)
      default:
        return null
    }
  })
}

export function Markdown({ source, scope }: { source: string; scope: Scope }) {
  const content = useMemo(() => {
    try {
      if (source.length <= maxLength) return render(Lexer.lex(source), scope)
    } catch {
      // It is nested too deeply.
    }
    return <pre>{inText(source, scope)}</pre>
  }, [source, scope])
  return <div class="dash-markdown">{content}</div>
}
