package consensus

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
)

// pose returns a transport and a header with which a test can send requests to a node as node n, which does not run.
func (r *testCluster) pose(n int, to *node) (_ transport, _ raft.RPCHeader, stop func()) {
	host := r.net.listen(addr(n))
	o := Options{ID: id(n), Listener: host}
	o.EnsureDefaults()
	l := newLayer(&o, func(ctx context.Context, _ raft.ServerID) (net.Conn, error) {
		return host.dial(ctx, Server{Addr: to.host.addr})
	})
	l.bootstrapID = sync.OnceValues(to.layer.bootstrapID) // The node may restart.
	l.meet = func(bootstrapID) error { return nil }
	t := l.transport(o.config(), nil)
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(l.self), Addr: []byte(l.self)}
	return t, header, func() { l.stop(); assert.NoError(r.t, t.Close()) }
}

// Raft uses one request and one answer for all heartbeats to a node. They still name the leader after one was not sent.
func TestHeartbeatsAfterASkippedOne(t *testing.T) {
	r := newTestCluster(t)
	follower := r.start(1)
	defer r.stopAll()
	leaders, header, stop := r.pose(2, follower)
	defer stop()
	to, ask, answer := serverID(id(1)), &raft.AppendEntriesRequest{RPCHeader: header, Term: 2}, &raft.AppendEntriesResponse{}

	leaders.pause = time.Hour
	skipped := make(chan error, 1)
	go func() { skipped <- leaders.AppendEntries(to, "", ask, answer) }()
	until(t, "another request has replaced the heartbeat", func() bool { leaders.responses.notify(to); return len(skipped) > 0 })
	require.NoError(t, <-skipped)
	require.True(t, answer.Success)

	leaders.pause = 0
	require.NoError(t, leaders.AppendEntries(to, "", ask, answer))
	require.True(t, answer.Success)
	require.EqualValues(t, serverID(id(2)), ask.ID)
	require.EqualValues(t, serverID(id(2)), ask.Addr)
}

// A leader of an earlier release may send heartbeats with the ID of their receiver.
func TestFollowerIsNotItsOwnLeader(t *testing.T) {
	r := newTestCluster(t)
	r.tune = func(o *Options) {
		o.HeartbeatTimeout = time.Hour // The follower does not forget its leader.
		o.Address = func(n placement.NodeID) (string, bool) { return addr(int(n[0])), true }
	}
	follower := r.start(1)
	defer r.stopAll()
	leaders, header, stop := r.pose(2, follower)
	defer stop()
	until(t, "Raft to run", func() bool { return follower.raft.Load() != nil }) // It may answer heartbeats a moment earlier.
	leaderAfter := func(sender int) (Server, bool) {
		header.ID = []byte(serverID(id(sender)))
		ask := &raft.AppendEntriesRequest{RPCHeader: header, Term: 2}
		require.NoError(t, leaders.NetworkTransport.AppendEntries(serverID(id(1)), "", ask, &raft.AppendEntriesResponse{}))
		return follower.Leader()
	}

	leader, _ := leaderAfter(2)
	require.Equal(t, id(2), leader.ID)
	leader, known := leaderAfter(1)
	require.False(t, known)
	require.Zero(t, leader)
}

// The first request of an election reaches a voter that has restarted since the last one.
func TestVoteRequestsAfterARestart(t *testing.T) {
	r := newTestCluster(t)
	voter := r.bootstrap(1)
	defer r.stopAll()
	candidate, header, stop := r.pose(2, voter)
	defer stop()
	candidate.pause = time.Hour // However slow the machine is, a failure counts as quick.
	to := serverID(id(1))

	preVote := func() error {
		return candidate.RequestPreVote(to, "", &raft.RequestPreVoteRequest{RPCHeader: header, Term: 2}, &raft.RequestPreVoteResponse{})
	}
	vote := func() error {
		return candidate.RequestVote(to, "", &raft.RequestVoteRequest{RPCHeader: header, Term: 2}, &raft.RequestVoteResponse{})
	}
	for _, request := range []func() error{preVote, vote} {
		require.NoError(t, request())
		voter.stop()
		voter = r.start(1)
		r.leader()
		require.NoError(t, request())
	}
}
