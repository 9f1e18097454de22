// Package panics turns a panic in a query or a rule into an error of that request. The stack goes to the log, never to the client.
//
// Only code that reads may recover. After a panic in a write, the store may be half changed, and only a restart repairs that.
package panics
