// Package limit limits what writers may use on a node: the size of a request, the memory of requests in progress, the labels
// of a series, and the number of series and of new series.
//
// A Limiter is used in three places. Handlers call it for the sizes of bodies, and account for their memory. The
// ingest.Writer, whose Guard it is, calls it for labels and new series only, so that known series cost nothing and are still
// accepted when the limit of series is reached. And Over returns an ingest.Appender that limits exemplars and metadata.
//
// A quarter of the memory is reserved for forwarded writes and pushes (PriorityHold).
//
// The Limiter also enforces each user's samples per second, through Throttle or AdmitSamples. Package quota has the users'
// limits on series.
//
// Every limit can be changed at runtime, and every rejection is counted by the limit's configuration key or by user.
package limit
