// Package hangup keeps SIGHUP from killing `barograph serve` before the command handles it. Import it for this side effect.
//
// The function main would be too late: the program's packages take tens of milliseconds to initialise. This package
// imports only the standard library, so it is initialised before most of them.
//
// The signal is ignored rather than handled. There is nothing to reload yet, and an ignored signal stays ignored when the
// program executes itself again.
package hangup
