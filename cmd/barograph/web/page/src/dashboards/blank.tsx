// A dashboard without any data explains that once, instead of in every panel.
import { useCallback, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { user } from '../app/user'
import { Card, EmptyState } from '../ui/card'

/** Content is what a panel shows. */
export type Content = 'waiting' | 'empty' | 'incomplete' | 'drawn' | 'failed'

/** Report receives what a panel shows, or nothing if the panel is gone or has not been queried. */
export type Report = (panel: object, content: Content | undefined) => void

/**
 * useBlank reports whether all panels that were queried are empty. Panels that are still loading do not change the answer, but it
 * only holds for the subject that it was found for.
 */
export function useBlank(subject: string | undefined): [boolean, Report] {
  const [panels] = useState(() => new Map<object, Content>())
  const [blankFor, setBlankFor] = useState<string>()
  const current = useRef(subject)
  current.current = subject
  const decide = useCallback(() => {
    // The other panels of the same render report first.
    queueMicrotask(() => {
      const all = new Set(panels.values())
      if (all.has('drawn') || all.has('failed') || all.has('incomplete')) setBlankFor(undefined)
      else if (!all.has('waiting')) setBlankFor(all.has('empty') ? current.current : undefined)
    })
  }, [])
  useLayoutEffect(decide, [subject])
  const report = useCallback<Report>((panel, content) => {
    if (content) panels.set(panel, content)
    else panels.delete(panel)
    decide()
  }, [])
  return [subject !== undefined && blankFor === subject, report]
}

export function Blank({ shown, onToggle }: { shown: boolean; onToggle(): void }) {
  return (
    <Card>
      <EmptyState icon="graph" title="No data in this range">
        {user.scope ? (
          <>
            You can only see series that match <code>{user.scope}</code>, and this dashboard’s metrics may not be among them. If they are,
            try another time range or other variable values.
          </>
        ) : (
          'Try another time range or other variable values, and check that this dashboard’s metrics are being collected.'
        )}
        <div class="dash-reveal">
          <button type="button" onClick={onToggle}>
            {shown ? 'Hide panels' : 'Show panels'}
          </button>
        </div>
      </EmptyState>
    </Card>
  )
}
