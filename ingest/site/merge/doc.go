// Package merge joins the histories of two sites that have both been primary since a fork. The site that stays primary is the
// winner, and the other one is the loser. Each passes the other's samples to its own Merger, in either order or at once. Both decide
// by the same pure functions of one series, so they end up with the same samples.
//
//	pushed series   all real pushes, and no repeat of a value that a push has superseded (pushed.go)
//	rule results    the winner's; the loser's only from times at which the winner did not evaluate the rule (gaps.go)
//	HA pairs        the winner's; the loser's only in the winner's gaps (gaps.go)
//	anything else   the samples of both
//
// The data itself records which samples a site has generated: repeats and rule results lie on the grid of timestamps of their group,
// and real pushes never do. Downsampled data is stored as it comes.
//
// # Changing stored samples
//
// The difference between a site's samples and the merged ones is a list of corrections, which erase samples or replace their
// values, and a list of samples to import. The corrections come first. So a query never sees an outdated repeat after a newer
// push, and after a crash between the two steps the sites still differ, which makes the next pass do the rest.
//
// A primary takes both steps during a pause, which is a lease in State. Rules wait for its end, so that they see neither step
// alone. So do the gateways, which then reload their values, and make up for the repeats that were due.
//
// # Imports
//
// An import into a promoted site may be the directory of the former primary, so it is merged as a loser's history. But it may as
// well restore lost samples, so deletions do not apply to it, and its rule results fill any gap.
//
// # Holes
//
// Of two active sites, neither is a loser. A site that was down or cut off takes the other's samples only where a series has a gap
// (fill.go). Of a pushed group, the newer push or deletion counts (superseded.go).
//
// All methods may be called concurrently, but a node makes only one pass, with Merge and Finish, at a time.
package merge
