package container

import (
	"math"
	"runtime/debug"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestMemoryHigh(t *testing.T) {
	const service, slice, root = "sys/fs/cgroup/system.slice/barograph.service/memory.high", "sys/fs/cgroup/system.slice/memory.high", "sys/fs/cgroup/memory.high"
	const ofService = "0::/system.slice/barograph.service\n"
	for name, c := range map[string]struct {
		groups string
		files  map[string]string
		want   int64
	}{
		"no limit":             {ofService, map[string]string{service: "max\n"}, math.MaxInt64},
		"its own":              {ofService, map[string]string{service: "1000\n", slice: "2000\n"}, 1000},
		"a parent's":           {ofService, map[string]string{service: "max\n", slice: "2000\n"}, 2000},
		"in a namespace":       {"0::/\n", map[string]string{root: "3000\n"}, 3000},
		"outside of its mount": {"0::/../other\n", map[string]string{root: "3000\n"}, math.MaxInt64},
		"version 1":            {"4:memory:/docker/1\n", map[string]string{root: "3000\n"}, math.MaxInt64},
	} {
		files := fstest.MapFS{"proc/self/cgroup": {Data: []byte(c.groups)}}
		for path, text := range c.files {
			files[path] = &fstest.MapFile{Data: []byte(text)}
		}
		require.Equal(t, c.want, memoryHigh(files), name)
	}
}

func TestSourceOfTheBudget(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(1 << 30))
	t.Setenv("GOMEMLIMIT", "1GiB")
	source, err := LimitRuntime()
	require.NoError(t, err)
	require.Equal(t, "GOMEMLIMIT", source)

	debug.SetMemoryLimit(math.MaxInt64)
	t.Setenv("GOMEMLIMIT", "off")
	source, err = LimitRuntime()
	require.NoError(t, err)
	require.Equal(t, "machine", source)
}
