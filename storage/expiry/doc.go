// Package expiry has the types of retention by selector. They are pure: nothing here reads a clock, so replicas that have the
// same Policy hide the same samples.
//
//	Rules     selectors, each with a number of days; the first that matches a series applies
//	Policy    Rules and the day from which they count back, which give each series a cutoff
//	History   the Policy in force, after the earlier ones that had expired samples which it would keep
//
// The samples of a series before its cutoff have expired. Cutoffs are at midnight (UTC), so they never cut a window.
//
// Values are immutable, and their JSON is stored: see docs/internals/formats/retention.md.
package expiry
