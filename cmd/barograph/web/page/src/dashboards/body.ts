import type { Range } from '../time/times'
import type { Frame, Styled } from './frames'
import type { Scope } from './interpolate'
import type { Panel } from './model'
import type { Plan } from './queries'

/** BodyProps is what every kind of panel is drawn from. There is at least one frame. */
export interface BodyProps {
  panel: Panel
  title: string
  frames: Frame<Styled>[]
  plan: Plan
  scope: Scope
  /** The colours of the series names in this dashboard. */
  colours: Map<string, number>
  onZoom(range: Range): void
}
