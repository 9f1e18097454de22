// Package loopback hands out addresses on this machine, for tests and benchmarks that start servers.
//
// It never looks for a free port by listening at it: between closing that socket and the server's start, an outgoing connection
// or another test could take the port, or a child process could inherit it. Instead, addresses are free by construction:
//
//   - Each process has loopback addresses of its own, which follow from its process ID.
//   - The ports of each address are counted up. They are below those that Linux and macOS give to outgoing connections and to
//     listeners at port 0, and above the default ports of Barograph and of the programs that tests start.
//
// A server must listen at the address that it was given, and not at the same port of all interfaces. One that can report its
// address needs no help from this package, and should listen at port 0.
//
// Some systems, such as macOS, have no loopback address but 127.0.0.1, and some programs must listen there. Processes then share
// that address, and each begins to count at a random port. That makes a conflict unlikely, and `go test -p 1` rules it out.
//
// All functions may be called concurrently.
package loopback
