package container

import (
	"io/fs"
	"math"
	"os"
	"path"
	"runtime/debug"
	"strconv"
	"strings"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// LimitRuntime sets the memory limit of the Go runtime from that of the container, unless GOMEMLIMIT is set. It returns where the
// memory budget comes from: GOMEMLIMIT, container or machine.
func LimitRuntime() (source string, err error) {
	// The Go runtime does not manage all memory of a container, so its limit is lower.
	_, err = memlimit.Set(memlimit.WithRatio(0.9), memlimit.WithProvider(memlimit.FromCgroup))
	switch {
	case debug.SetMemoryLimit(-1) == math.MaxInt64:
		return "machine", err
	case os.Getenv("GOMEMLIMIT") != "":
		return "GOMEMLIMIT", err
	}
	return "container", err
}

// MemoryLimit returns the memory beyond which the kernel now kills or throttles the process, or 0 if it knows of no limit.
func MemoryLimit() int64 {
	limit := memoryHigh(os.DirFS("/"))
	for _, read := range []memlimit.Provider{memlimit.FromCgroup, memlimit.FromSystem} {
		if hard, err := read(); err == nil && hard < uint64(limit) {
			limit = int64(hard)
		}
	}
	if limit == math.MaxInt64 {
		return 0
	}
	return limit
}

// memoryHigh returns the lowest memory.high of the process's control group and its parents, or math.MaxInt64. Only version 2
// of control groups has that file, and systemd and container runtimes all mount it in the same place.
func memoryHigh(root fs.FS) int64 {
	const mountPoint = "sys/fs/cgroup"
	lowest := int64(math.MaxInt64)
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // Without the file there are no control groups.
	for line := range strings.Lines(string(groups)) {
		group, ok := strings.CutPrefix(strings.TrimSpace(line), "0::")
		if !ok {
			continue
		}
		for dir := path.Join(mountPoint, group); strings.HasPrefix(dir, mountPoint); dir = path.Dir(dir) {
			// The file is missing in the root group, and has "max" in a group without a limit.
			text, _ := fs.ReadFile(root, path.Join(dir, "memory.high"))
			if high, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil {
				lowest = min(lowest, high)
			}
		}
	}
	return lowest
}
