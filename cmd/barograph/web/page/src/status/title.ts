import { user } from '../app/user'

/** ofThisNode names the node in a title, since the other nodes of a cluster may differ. */
export const ofThisNode = (title: string): string => (user.site ? `${title} · ${user.site.node}` : title)
