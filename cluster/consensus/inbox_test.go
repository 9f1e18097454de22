package consensus

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A node answers its leader's heartbeats while it writes entries. While it saves a new term, the heartbeat of a leader in
// between does not set the term back.
func TestHeartbeatsDuringAWrite(t *testing.T) {
	r := newTestCluster(t)
	var slow atomic.Pointer[func()] // called by the next write
	r.tune = func(o *Options) {
		o.FS = errorfs.Wrap(o.FS, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileWrite {
				if f := slow.Swap(nil); f != nil {
					(*f)()
				}
			}
			return nil
		}))
	}
	follower := r.start(1)
	defer r.stopAll()

	leaders, header, stop := r.pose(2, follower)
	defer stop()
	accepts := func(term uint64, entries ...*raft.Log) bool {
		var answer raft.AppendEntriesResponse
		assert.NoError(t, leaders.NetworkTransport.AppendEntries(serverID(id(1)), "",
			&raft.AppendEntriesRequest{RPCHeader: header, Term: term, Entries: entries}, &answer))
		return answer.Success
	}

	require.True(t, accepts(2))
	during := func() { assert.True(t, accepts(2)) }
	slow.Store(&during)
	require.True(t, accepts(2, &raft.Log{Index: 1, Term: 2, Type: raft.LogNoop}))
	require.Nil(t, slow.Load())

	var late sync.WaitGroup
	during = func() {
		before := follower.host.bytes.Load()
		late.Go(func() { assert.False(t, accepts(3)) })
		assert.Eventually(t, func() bool { return follower.host.bytes.Load() > before }, time.Minute, 10*time.Millisecond)
	}
	slow.Store(&during)
	require.True(t, accepts(4, &raft.Log{Index: 1, Term: 4, Type: raft.LogNoop}))
	late.Wait()

	follower.stop()
	term, err := r.start(1).store.term()
	require.NoError(t, err)
	require.Equal(t, uint64(4), term)
}
