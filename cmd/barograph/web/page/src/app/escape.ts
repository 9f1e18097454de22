import { options } from 'preact'

// Control characters, line separators and invisible formatting characters. White space is harmless in a browser, and some scripts and
// emoji need joiners and the formatting characters above U+FFFF. The command line has the same rule in storage/base/printable.
const unsafe = /(?![\t\n\r\u200c\u200d\u{10000}-\u{10ffff}])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu

/** escape replaces characters that reorder text or are invisible with the escape sequences of PromQL strings, such as \u202e. */
export function escape(text: string): string {
  return text.replace(unsafe, (c) => (c < ' ' ? '\\x' + hex(c, 2) : '\\u' + hex(c, 4)))
}

const hex = (c: string, digits: number) => c.charCodeAt(0).toString(16).padStart(digits, '0')

/** escapeRendered escapes all text and tooltips that Preact renders from now on. Links, input fields and copied text keep the exact values. */
export function escapeRendered() {
  const next = options.vnode
  options.vnode = (vnode) => {
    // A text node has no type, and its props are the text.
    const node = vnode as { type: unknown; props: unknown }
    if (typeof node.props === 'string') node.props = escape(node.props)
    else if (typeof node.type === 'string') {
      const props = node.props as { title?: unknown }
      if (typeof props.title === 'string') props.title = escape(props.title)
    }
    next?.(vnode)
  }
}
