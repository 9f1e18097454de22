//go:build !race

package e2e

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var (
	idleTime  = flag.Duration("idle.time", 0, "count for so long what the nodes of an idle cluster send each other")
	idleNodes = flag.Int("idle.nodes", 10, "nodes of that cluster")
)

// Sizes of headers in bytes: IP and TCP with timestamps, IP and UDP, and both directions of a connection for one
// exchange of gossip.
const (
	segmentHeader = 52
	packetHeader  = 28
	streamHeaders = 10 * segmentHeader
)

// traffic is the number of bytes that a node has sent to others so far.
type traffic struct {
	gossip float64
	calls  map[string]float64 // by connection
}

// TestIdleTraffic measures the bytes that each node of an idle cluster sends, with headers: segments of TCP as counted
// by the kernel, and gossip as counted by the node. In a cluster of ten, each node sends less than 5 KiB/s.
func TestIdleTraffic(t *testing.T) {
	if *idleTime == 0 {
		t.Skip("takes minutes, and only runs with -idle.time=1m")
	}
	testenv.Program(t, "ss")
	quiet := filepath.Join(t.TempDir(), "barograph.yml")
	require.NoError(t, os.WriteFile(quiet, []byte("barograph: {self_scrape: {enabled: false}}"), 0o600))
	r := planRegion(t, *idleNodes, "--config.file="+quiet)
	r.start()
	roles := map[string]string{}
	eventually(t, 2*time.Minute, "the cluster is idle", func() bool {
		s, err := r.status(r.nodes[0])
		voters := 0
		for _, n := range s.Nodes {
			roles[n.Name] = "follows"
			if n.Voter {
				roles[n.Name] = "votes"
				voters++
			}
			if n.ID == s.Leader {
				roles[n.Name] = "leads"
			}
		}
		return err == nil && s.Leader != "" && s.Moving+s.Waiting == 0 && len(s.Nodes) == *idleNodes && voters == min(5, (*idleNodes-1)|1)
	})
	time.Sleep(80 * time.Second) // By then all news has spread, and unused connections are closed.
	before, began := r.traffic(), time.Now()
	time.Sleep(*idleTime)
	after, span := r.traffic(), time.Since(began).Seconds()
	sum, most := 0.0, 0.0
	for i, n := range r.nodes {
		gossip, calls := after[i].gossip-before[i].gossip, 0.0
		for c, sent := range after[i].calls {
			calls += sent - before[i].calls[c]
		}
		sum, most = sum+gossip+calls, max(most, (gossip+calls)/span)
		t.Logf("%-4s %-8s %6.0f B/s: gossip %5.0f, calls %6.0f", n.name, roles[n.name], (gossip+calls)/span, gossip/span, calls/span)
	}
	t.Logf("mean %.0f B/s", sum/span/float64(len(r.nodes)))
	if *idleNodes <= 10 {
		require.Less(t, most, 5.0*1024)
	}
}

var sentBytes, sentSegments = regexp.MustCompile(`\bbytes_sent:(\d+)`), regexp.MustCompile(`\bsegs_out:(\d+)`)

// traffic returns the traffic of all nodes until now.
func (r *region) traffic() []traffic {
	r.t.Helper()
	all := make([]traffic, len(r.nodes))
	out, err := exec.CommandContext(context.Background(), "ss", "-tinpHO").Output()
	require.NoError(r.t, err)
	number := func(from string, e *regexp.Regexp) float64 {
		if m := e.FindStringSubmatch(from); m != nil {
			v, _ := strconv.ParseFloat(m[1], 64)
			return v
		}
		return 0
	}
	for i, n := range r.nodes {
		all[i].calls = map[string]float64{}
		for line := range strings.Lines(string(out)) {
			f := strings.Fields(line)
			if strings.Contains(line, fmt.Sprintf("pid=%d,", n.cmd.Process.Pid)) && f[3] != n.web {
				all[i].calls[f[3]+" "+f[4]] = number(line, sentBytes) + segmentHeader*number(line, sentSegments)
			}
		}
		told := r.metrics(n)
		metric := func(name string) float64 {
			return number(told, regexp.MustCompile(`(?m)^barograph_gossip_`+regexp.QuoteMeta(name)+` (\S+)$`))
		}
		all[i].gossip = metric(`bytes_total{direction="sent",over="packets"}`) + packetHeader*metric(`packets_total{direction="sent"}`) +
			metric(`bytes_total{direction="sent",over="streams"}`) + streamHeaders*metric("streams_total")
	}
	return all
}
