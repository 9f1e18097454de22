import { parser as promql } from '@prometheus-io/lezer-promql'

/** parser reads expressions of PromQL, as the editor's does. It comes without the editor, which is loaded later. */
export const parser = promql.configure({ top: 'PromQL' })
