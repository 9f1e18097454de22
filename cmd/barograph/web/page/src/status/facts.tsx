import type { ComponentChildren } from 'preact'
import './status.css'

/** Facts is a table of names and values. */
export function Facts({ label, rows }: { label: string; rows: [name: string, value: ComponentChildren][] }) {
  return (
    <table class="facts" aria-label={label}>
      <tbody>
        {rows.map(([name, value]) => (
          <tr key={name}>
            <th scope="row">{name}</th>
            <td>{value}</td>
          </tr>
        ))}
      </tbody>
    </table>
  )
}
