// Package check decides whether the body of a push is acceptable. It has no state.
//
//	body ──► Tidy ──► Admit ──► exposition.Reader, in the caller ──► Check ──► Findings
//
// It refuses what a Pushgateway refuses, by asking the same libraries, with one difference: metrics need only be consistent with
// those of their own group, so that nobody's push can keep others from pushing.
//
// These libraries cost more than all the rest of a push. So they see only what an outline can't vouch for, which for the bodies
// of client libraries are summaries and histograms.
package check
