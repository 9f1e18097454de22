// Checkcode has the checks of `make check` that the linters do not offer. It runs in the root of the repository.
//
//	go run ./cmd/checkcode types
//	go run ./cmd/checkcode assignments COMMIT
//
// The first type-checks all packages and their tests under each set of build tags that the Makefile uses. A linter sees only one
// set, so it misses a test that uses a helper from a file which another set leaves out. The check reads the sources and compiles
// nothing, so it needs no C compiler for the race detector, and takes the same time whatever has changed.
//
// The second refuses an assignment in the header of an if or switch statement that the condition does not use, as in
// `if counted = true; kind != x`. A reader who skims the condition misses it. Only lines that were added or changed since
// COMMIT are checked.
//
// Both print one finding on each line, and exit with 1 if there is any.
package main
