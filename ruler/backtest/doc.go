// Package backtest finds out when an alerting rule would have fired in the past. It reads with the caller's scope and limits,
// writes nothing and notifies nobody.
//
//	request ──► plan ──► pieces: range queries ──► one vector per timestamp ──► ruler.DryRun ──► timeline ──► response
//
// # Pieces
//
// A range query gives the same values as one instant query per step, at a fraction of the cost. But it fails as a whole if one
// step fails, and may exceed limits that no single step does. So the number of steps in a piece is halved after an error and
// doubled after a success, and a piece of one step is an instant query. Only the error of an instant query counts as a failed
// evaluation, which leaves all alerts as they are. Expressions that depend on the range of their query always use instant
// queries (stepwise.go).
//
// # The start of the range
//
// An alert's state depends on earlier evaluations, so a backtest begins with a warm-up that is longer than `for` and
// `keep_firing_for` together. That settles all alerts but one kind: an alert that fired before the warm-up, and that
// `keep_firing_for` has carried over every gap since, although its condition never again held for as long as `for`. If there
// may be such an alert, the warm-up is repeated from further back. If that does not settle it either, the result has a warning.
//
// # Limits
//
// See Options. A backtest that reaches the limit of alerts or periods returns what it has found up to then. One whose labels do
// not fit into its memory account fails.
package backtest
