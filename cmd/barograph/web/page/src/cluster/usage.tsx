import { showBytes, showBytesOf } from '../status/bytes'
import { Meter, type Tone } from '../ui/marks'
import './cluster.css'
import { plural } from '../status/plural'
import { isLive, type Node, type Usage } from './nodes'

/** usageTone warns of disk space or memory that is nearly used up. */
export function usageTone({ used, total }: Usage): Tone | undefined {
  const share = total ? used / total : 0
  return share > 0.95 ? 'bad' : share > 0.85 ? 'warn' : undefined
}

/** nearlyFull warns of nodes that are running out of disk space or memory, which the sum over all nodes would hide. */
export function nearlyFull(nodes: Node[], of: (n: Node) => Usage | undefined): { tone: Tone; text: string } | undefined {
  const tones = nodes.filter(isLive).flatMap((n) => {
    const usage = of(n)
    return (usage && usageTone(usage)) ?? []
  })
  if (tones.length === 0) return undefined
  return {
    tone: tones.includes('bad') ? 'bad' : 'warn',
    text: nodes.length > 1 ? `${plural(tones.length, 'node')} running low` : 'running low',
  }
}

/** percentUsed writes the share of a usage that has a limit. */
export function percentUsed({ used, total }: Usage): string {
  const percent = (100 * used) / total
  return percent > 0 && percent < 1 ? '<1%' : `${Math.round(percent)}%`
}

/** UsageMeter is the bar of a usage. There is none without a limit. */
export function UsageMeter({ label, usage }: { label: string; usage: Usage }) {
  return usage.total ? <Meter label={label} share={usage.used / usage.total} tone={usageTone(usage) ?? 'info'} /> : null
}

interface UsageBarProps {
  label: string
  /** Precedes the figure, where no column heading names it. The total then moves into a tooltip, so that the text fits one line. */
  name?: string
  usage?: Usage
}

/** UsageBar shows a usage in bytes and as a bar. */
export function UsageBar({ label, name, usage }: UsageBarProps) {
  if (!usage) return <span class="usage dim">{name} unknown</span>
  const { used, total } = usage
  const whole = total > 0 ? showBytesOf(used, total) : showBytes(used)
  return (
    <div class="usage">
      <div>
        {name && <span class="dim">{name} </span>}
        <span class="usage-figure" title={name && whole}>
          {name ? showBytes(used) : whole}
        </span>
        {total > 0 && <span class={usageTone(usage) ?? 'dim'}> ({percentUsed(usage)})</span>}
      </div>
      <UsageMeter label={label} usage={usage} />
    </div>
  )
}
