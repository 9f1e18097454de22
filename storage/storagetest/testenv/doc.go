// Package testenv lets a test declare what it needs from its environment.
//
// A test that needs a program calls [Program] or [Missing]. It is skipped on a developer's machine that lacks the
// program, but fails if CI=true, so that CI cannot pass by accident.
//
// A test that takes more than a second or two calls [Slow], which keeps it out of `make test`. Long simulations and end-to-end tests
// call [Long], which also keeps them out of a plain `go test`. A test that gains nothing from the race detector calls [NoRace], or is
// in a file with the build constraint !race.
package testenv
