//go:build !linux

package buckettest

import "syscall"

// dieWithParent has no effect on this system.
func dieWithParent() *syscall.SysProcAttr { return nil }
