// Barograph is a Prometheus-compatible time-series database in one binary. This package is its command line.
//
// The files main.go, flags.go, help.go and completion.go parse the command line, and choose the exit code. Each command or group of
// subcommands has one file with its flags, a call and its output, and uses nothing from another command's file. What commands share is
// in package cli. Package node runs a node, and the packages under migrate move data in and out.
package main
