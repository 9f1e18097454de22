// Package rollout keeps the rule files of one node from removing the rules of the whole cluster.
//
// Files reach the nodes one by one, and those that changed last take effect. But an empty folder, a missing flag or an old checkout
// looks like a change too. So each node publishes a summary of its files by gossip, and files that lack a group which is in force
// are held back until they have won a vote (see Wins).
//
// Groups are compared by their names alone, because the paths of the files may differ between nodes. Nothing here is stored: the
// commands of the ledger have the same effect with and without this package.
package rollout
