package consensus

import (
	"bytes"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// lines is a log that several nodes write to.
type lines struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

// take returns the lines since the last call.
func (l *lines) take() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	defer l.b.Reset()
	return l.b.String()
}

// Creating a group and adding nodes causes no warnings. A missing node causes one, but no error on the others.
func TestLevelsOfUsualEvents(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newTestCluster(t)
		var log lines
		r.tune = func(o *Options) { o.Logger = slog.New(slog.NewTextHandler(&log, nil)) }
		r.bootstrap(1)
		defer r.stopAll()
		r.nodes[1].propose("first")
		for n := 2; n <= 3; n++ {
			r.start(n)
		}
		time.Sleep(30 * time.Second) // The nodes look for peers without success.
		servers := []Server{{ID: id(1), Addr: addr(1), Voter: true}, {ID: id(2), Addr: addr(2), Voter: true}, {ID: id(3), Addr: addr(3), Voter: true}}
		require.NoError(t, r.nodes[1].SetServers(t.Context(), servers))
		r.agree([]string{"first"}, 1, 2, 3)
		founded := log.take()
		require.Contains(t, founded, "no known peers")
		require.Contains(t, founded, "log not found")
		require.NotContains(t, founded, "level=WARN")
		require.NotContains(t, founded, "level=ERROR")

		r.leader().kill()
		time.Sleep(10 * time.Minute)
		away := log.take()
		require.Contains(t, away, "level=WARN")
		require.NotContains(t, away, "level=ERROR")
		require.Less(t, strings.Count(away, "\n"), 60)
	})
}

func TestOwnShutdownCausesNoWarning(t *testing.T) {
	for cause, warns := range map[error]bool{
		net.ErrClosed:                  false,
		&rpc.Error{Code: rpc.Canceled}: false,
		&rpc.Error{Code: rpc.Deadline}: true,
	} {
		var log lines
		newLogger(slog.New(slog.NewTextHandler(&log, nil))).Error("failed to heartbeat to", "peer", "n2", "error", cause)
		require.Equal(t, warns, strings.Contains(log.take(), "level=WARN"), cause)
	}
}
