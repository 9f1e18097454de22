// Package clusterstatus describes the status of a cluster for the subcommands of `barograph cluster`: its nodes, moves, gaps and
// problems, the role of its site, and the risks of a drain or a demotion. It sends no requests.
package clusterstatus
