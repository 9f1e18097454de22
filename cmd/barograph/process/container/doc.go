// Package container reads the memory limits of the control group in which the process runs, and passes them on to the Go
// runtime.
package container
