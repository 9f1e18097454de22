// Package lifetest follows extreme and contradictory samples through their whole life, beside ordinary ones.
//
// It tests one promise: whatever a node accepts, it can query, flush, downsample, back up, restore and delete, and one series
// never affects another. A seed determines the input, and the order of the steps:
//
//	generate.go, histograms.go   make series of floats and native histograms, with timestamps, exemplars and metadata
//	sources.go                   sends them through every source; rules.go adds the results of recording rules
//	contract.go                  says which of them a node must accept or refuse, without using the node's own checks
//	model.go                     compares what was stored with what was sent, and from then on expects exactly that
//	steps.go                     kills, flushes, seals, moves, restores, exports, downsamples and deletes
//	reading.go, queries.go       read all samples back after each step, and run queries over them
//
// The test reaches the nodes only through HTTP, their configuration file and the packages of the commands. TestLifeOfSamples in
// package node runs it on simulated nodes.
package lifetest
