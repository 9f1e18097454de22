// Runtests runs the tiers of tests beyond `make test`, and reports progress. The Makefile and the scripts in .ci use it, and
// docs/internals/testing.md describes the tiers.
//
//	go run ./cmd/runtests [-ci] [-long] [-fuzz] [-count n] [-shuffle on] [-changed commit | packages]
//	go run ./cmd/runtests -full | -status
//
// Most tests of CI (see ciTests) are built like the binary, so they reuse the packages that `make build` has compiled.
//
// The long suite has two passes, both with Pebble's invariants. The first runs every test under the race detector, unless it opts
// out by calling testenv.NoRace or by being in a file with the build constraint !race. The second runs the other tests.
// Among them are the tests of nested modules, which drive separate processes or compare pure
// functions with other libraries.
//
// The full suite has all of these, the quick tests, those that need a flag or a build tag (see fullTests), and a search with each fuzz target.
// It keeps a record of what has passed, so that it can be resumed, and so that a small fix repeats only a few suites (see base).
// With -status, nothing runs, and the exit code says whether the record is complete.
//
// Each suite is one go command. They share a queue, longest first, so that processors stay busy while tests wait. Packages whose
// tests build a program run beside fewer others. Go's cache of results is not used for tests that run the go command.
//
// The run fails if a test that was found in the sources reports no result. The summary at the end repeats the first
// lines of each failure.
package main
