// Runtests runs the tests of the repository and reports progress. `make test`, `make test-long` and `make stress` use it.
//
//	go run ./cmd/runtests [-short] [-long] [-checked pattern] [-count n] [-shuffle on] [-timeout d] [packages]
//
// The short suite (see shortSuite) is built like the binary, so it needs only Go and reuses the packages that `make build` has
// compiled.
//
// The long suite has two passes, both with Pebble's invariants. The first runs every test under the race detector, unless it opts
// out by calling testenv.NoRace or by being in a file with the build constraint !race. The second runs those of the other tests
// that are not in the short suite. Among them are the tests of nested modules, which drive separate processes or compare pure
// functions with other libraries, and are included if no packages are named. Together the suites run every test, and none twice
// with the race detector or twice without.
//
// Each package of each pass is one go command, as is each of separateTests. They share a queue, longest first, so that the
// passes overlap and processors stay busy while tests wait. Packages whose tests build a program run beside fewer others.
// Go's cache of results is not used for tests that run the go command.
//
// The run fails if a test that was found in the sources reports no result. The summary at the end repeats the first
// lines of each failure.
package main
