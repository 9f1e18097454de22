// Package forward takes a push to the node that owns its group.
//
//	client ──► Router ──► this node's Gateway
//	             └──► RPC: | head as JSON | body ... | ──► Router of the owner ──► its Gateway
//
// A push is forwarded at most once: while nodes disagree on the owner of a group, any of them can accept it. A push that has been
// delayed is dropped if its sender has given up, since that may have sent a newer one to another node.
//
// A Router is safe for concurrent use.
package forward
