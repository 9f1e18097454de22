// Package regions answers queries over several regions. A region is a cluster, or one node, with a --cluster.region of its
// own. Regions only read from each other, over HTTP, and only for requests that name regions: no write, rule or other
// query waits for a link.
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
// else comes as series, up to maxSeriesBytes a query.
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
// While a region works on an answer, it sends a sign of life twice a second. Without one for 2 seconds it is down: it is
// left out, and so it is from all later queries, at once, until a probe of Regions.Run gets an answer. The probe reads a
// series, since a region that accepts connections may still be unable to answer.
//
// A query never has a region in one half only. If one fails after the query has read something from it, Request.Again
// says so, and the request is answered anew without it.
//
// A region may have a copy (package follow of ingest), a cluster with the same samples and the same name. It answers in
// the place of a region that is down, for the whole of a query: if the region fails in the middle, the request is
// answered anew as well.
//
// # Messages
//
// A question is the body of a POST, and its answer the body of the response. Both begin with the version, and carry the
// messages of package wire.
//
//	question = version u8 (1) | flags u8: 1 the answer may be incomplete | text method | text label | (text message)...
//	answer   = version u8 (1) | text region | frame... | end
//	frame    = 0                  sign of life
//	         | 1 | text message
//	         | 2 | text           a warning: what the answer lacks
//	end      = 3                  without it the answer was cut off
//	text     = uvarint length | bytes
//
// Version 1 has messages of version 3 of package wire, and expressions and columns of version 1 of packages eval and
// partial. When one of these changes, the version here must change too, and the last release's must still be spoken:
// testdata/v1 has messages of it.
package regions
