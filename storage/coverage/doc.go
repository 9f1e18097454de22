// Package coverage describes what a read lacks, and decides what each reader does about it.
//
// A reader names its Policy, and gets a Coverage with its result:
//
//	names, covered, err := coverage.Read(ctx, coverage.Query, readLabelNames)
//
// Whatever finds that samples are missing calls Report, which looks up the Cause in the table of policies. Either the read fails,
// or its coverage says what it lacks. A read without a policy accepts nothing, so no reader gets an incomplete result unawares.
//
// The policy travels in the context, because reads pass through Prometheus' interfaces. Reads may be nested: the innermost policy
// decides, and the enclosing reads lack whatever it has accepted.
//
// docs/reference/coverage.md has the table, and the form of a Coverage in HTTP responses.
package coverage
