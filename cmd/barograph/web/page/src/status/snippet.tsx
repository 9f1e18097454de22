import { useEffect, useState } from 'preact/hooks'
import { Icon } from '../ui/icon'
import './status.css'

/** nodeUrl is the address at which the browser reaches the node. The node itself may not know it, behind a proxy. */
export const nodeUrl = new URL('.', location.origin + location.pathname).href.replace(/\/$/, '')

/** shellWord quotes a text for a shell, if it needs that. */
export const shellWord = (text: string): string => (/^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`)

/** Snippet is a command or a piece of configuration for the user to copy. A click selects all of it. */
export function Snippet({ text, label }: { text: string; label: string }) {
  return (
    <div class="snippet">
      <CopyButton text={text} label={`Copy ${label}`} iconOnly />
      <pre>{text}</pre>
    </div>
  )
}

/** CopyButton is only shown over HTTPS and on localhost, since browsers allow copying nowhere else. */
export function CopyButton({ text, label, iconOnly }: { text: string; label: string; iconOnly?: boolean }) {
  const [copied, setCopied] = useState(false)
  useEffect(() => {
    if (!copied) return
    const timer = setTimeout(() => setCopied(false), 2000)
    return () => clearTimeout(timer)
  }, [copied])
  if (!navigator.clipboard) return null
  const name = copied ? 'Copied' : label
  return (
    <button
      type="button"
      class={iconOnly ? 'plain square' : undefined}
      aria-label={name}
      title={name}
      onClick={() => navigator.clipboard.writeText(text).then(() => setCopied(true))}
    >
      <Icon name={copied ? 'check' : 'copy'} />
      {!iconOnly && (copied ? 'Copied' : 'Copy')}
    </button>
  )
}
