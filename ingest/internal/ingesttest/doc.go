// Package ingesttest has what the tests of several sources of samples share: an appender that records batches, and random expositions.
package ingesttest
