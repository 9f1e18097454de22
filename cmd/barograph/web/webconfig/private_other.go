//go:build !linux

package webconfig

func newMemoryFile() (privateFile, bool) { return nil, false }
