import { useLayoutEffect, useRef } from 'preact/hooks'
import { isRepeat, useAction } from '../app/action'
import { change } from '../app/api'
import { may, user } from '../app/user'
import { Chips } from '../ui/marks'
import { type PushedGroup, selectorOf } from './groups'

/** mayDelete reports whether the user may delete pushed groups on this node. */
export const mayDelete = (): boolean => may('metrics/{group...}', 'DELETE') && !user.site?.standby

interface Props {
  group: PushedGroup
  onDeleted(): void
  onClose(): void
}

/** Deletion asks for confirmation in a modal dialog, and deletes the group. */
export function Deletion({ group, onDeleted, onClose }: Props) {
  const dialog = useRef<HTMLDialogElement>(null)
  const selector = selectorOf(group.labels)
  const { pending, error, run } = useAction(`Delete the group ${selector}`, { form: true })
  useLayoutEffect(() => dialog.current?.showModal(), [])

  const confirm = async (click: MouseEvent) => {
    if (isRepeat(click)) return
    const deleted = await run(async () => {
      await change('DELETE', `metrics/${group.path}`)
      return `Deleted the group ${selector}.`
    })
    if (!deleted) return
    dialog.current?.close()
    onDeleted()
  }

  // A request that has been sent can't be cancelled. Browsers let a second Escape close the dialog anyway, and the outcome is then
  // shown above the page.
  const onCancel = (event: Event) => pending && event.preventDefault()
  return (
    <dialog ref={dialog} class="pushes-dialog" aria-labelledby="pushes-question" onCancel={onCancel} onClose={onClose}>
      <h2 id="pushes-question">Delete this group?</h2>
      <p>
        <Chips labels={Object.entries(group.labels)} />
      </p>
      <p>Its series will be marked stale. Samples that are already stored are kept, and the next push creates the group again.</p>
      {error && (
        <p role="alert" class="notice bad">
          {error}
        </p>
      )}
      <div class="row">
        {!pending && (
          <button type="button" onClick={(click) => isRepeat(click) || dialog.current?.close()}>
            Cancel
          </button>
        )}
        <button type="button" class="danger" aria-disabled={pending} onClick={confirm}>
          {pending ? 'Deleting…' : 'Delete group'}
        </button>
      </div>
    </dialog>
  )
}
