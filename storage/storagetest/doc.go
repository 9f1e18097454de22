// Package storagetest has common helpers for tests of storage: Fleet generates data similar to that of real hosts, Oracle is
// a simple and obviously correct store in memory, and Run compares any Store with the oracle by random operations. RunDownsampling does
// so over months, for a store that keeps old days as windows.
package storagetest
