//go:build !race

package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// An earlier release reads the parts, the checkpoint and the log of a node that was killed before its upgrade was finalized.
func TestRollbackAfterKill(t *testing.T) {
	testenv.Long(t)
	const series = 10_000 // enough for a parallel flush
	previous := previousRelease.build(t)
	beside(t)
	r := planRegion(t, 1)
	n := &regionNode{name: "standalone", web: loopback.Address()}
	r.args, r.join, r.nodes = []string{"--web.enable-admin-api"}, nil, []*regionNode{n}

	written := 0
	write := func() {
		var text strings.Builder
		at := time.Now().UnixMilli()
		for i := range series {
			fmt.Fprintf(&text, "trial{i=\"%d\"} %d %d\n", i, written+i, at)
		}
		r.importText(n, text.String())
		written += series
	}

	for _, program := range []string{previous, binary, previous} {
		r.program = program
		r.start()
		write()
		status, text := r.send(n, http.MethodPost, "/api/v1/admin/storage/flush", "", "")
		require.Equal(t, http.StatusNoContent, status, text)
		write()

		r.allReturn(map[string]int{countTrial: written, "sum(sum_over_time(trial[3d]))": written * (written - 1) / 2})
		n.kill()
	}
}
