// Package crashfs provides an in-memory disk that can lose power while other goroutines use it.
//
// Pebble's crashable MemFS can't: Link, Lock and ReuseForWrite each take a read lock twice, and deadlock if CrashClone asks for the
// write lock in between.
package crashfs
