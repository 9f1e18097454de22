// Package regions answers queries over several regions. A region is a cluster, or one node, with a --cluster.region of its
// own. Regions only read from each other, over HTTP, and only for requests that name regions and for global rules: no
// write, local rule or other query waits for a link.
//
//	region=all
//	   │ Regions.Ask              checks the names; one Request for each API call
//	   ▼
//	querier.Engine.Over           evaluates as in a cluster: each region is a node with shards of its own
//	   │
//	   ├─► member "beijing"  ─► tagged ─► Engine.Whole                  this region: its own plan and nodes
//	   └─► member "shanghai" ─► exchange ── HTTP ──► Regions.ServeHTTP  any node of the other region
//	                                                    └─► tagged ─► Engine.Whole
//
// What an engine can compute in parts in a cluster (see package eval) comes as one partial result of each region. All
// else comes as series, up to maxSeriesBytes for a query or each of its slices.
//
// # The label
//
// The answer is that of one node that has all samples, each with the label that names its region (Tag). Each region puts
// the label on its own series as they leave it, and computes its partial results over such series. So nothing is
// rewritten: an expression may use the label in any place. Matchers for the label decide which regions are read.
//
// # Loops
//
// A region that is asked answers from its own nodes only, whatever its configuration says. A region with another name
// than the configuration has for it is not used.
//
// # Regions that don't respond
//
// While a region works on an answer, it sends a sign of life twice a second. Without one for 2 seconds it is down, also for
// all later requests, until a probe of Regions.Run gets an answer. The probe reads a series, since a region that accepts
// connections may still be unable to answer. A request that allows a partial response leaves the region out, and others fail.
//
// A query never has a region in one half only. If one fails after the query has read something from it, Request.Again
// says so, and the request is answered anew without it.
//
// A region may have a copy (package standby of ingest), a cluster with the same samples and the same name. It answers in
// the place of a region that is down if the response may be partial, for the whole of a query: if the region fails in the middle,
// the request is answered anew as well. The secondary of two active sites is a copy whose answers count as complete. It also answers if
// only the primary lacks samples (complete.go).
//
// # Deadlines
//
// A region that shows signs of life may still be too slow. Each request has a budget of time for each other region
// (deadline.go). A region that exceeds it is left out of that request like one that is down, but not out of later ones.
//
// # Global rules
//
// A RuleEngine evaluates the query of a global rule as a Request to all regions, with these differences:
//
//   - It waits in queues of its own, here and in the other regions.
//   - Some metrics, such as the results of global rules, are read only from this cluster and get no Tag (local.go).
//   - A region that lacks samples after an outage is missing (Options.Waiting).
//
// # Messages
//
// A request is the body of a POST, and carries the messages of package wire. docs/internals/formats/regions.md has the format.
package regions
