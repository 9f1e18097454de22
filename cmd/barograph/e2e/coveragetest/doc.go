// Package coveragetest tests every reader against every cause of missing samples.
//
// Each scenario starts a region, writes some old samples, and brings one cause about as an operator or a fault would. All readers
// then read those samples, and what each does is compared with the table in table.go. Most temporary causes are then ended, and
// the readers that keep their results must have all samples.
//
// The test uses only flags, configuration files, HTTP and the packages of the commands. So the same test runs on simulated nodes,
// in package node, and on processes beside those of the previous release, in package e2e.
package coveragetest
