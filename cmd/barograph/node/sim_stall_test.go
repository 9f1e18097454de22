package node

import (
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/crashfs"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// A stallKind says which operations of a disk block. Reads never do, as if the page cache served them.
type stallKind string

const (
	noStall     stallKind = ""
	stallSyncs  stallKind = "syncs"
	stallWrites stallKind = "writes" // All that changes the disk, as on a frozen file system.
)

func (k stallKind) blocks(op errorfs.OpKind) bool {
	switch op {
	case errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileSyncTo:
		return k != noStall
	case errorfs.OpFileClose:
		return false
	}
	return k == stallWrites && op.ReadOrWrite() == errorfs.OpIsWrite
}

// diskStall blocks the operations of a machine's disk. It outlasts a process, and needs bubble.TestWithStalls.
type diskStall struct {
	mu struct {
		sync.Mutex
		kind    stallKind
		kills   int           // of processes on the machine
		changed chan struct{} // is closed when the other fields change
	}
}

// set begins a stall, or ends it with noStall.
func (s *diskStall) set(kind stallKind) { s.update(func() { s.mu.kind = kind }) }

// releaseKilled lets the goroutines of a killed process finish. They write to a copy of the disk that nobody reads.
func (s *diskStall) releaseKilled() { s.update(func() { s.mu.kills++ }) }

func (s *diskStall) update(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
	if s.mu.changed != nil {
		close(s.mu.changed)
	}
	s.mu.changed = make(chan struct{})
}

// gate returns the function that a new process calls before each operation.
func (s *diskStall) gate() func(errorfs.OpKind) {
	s.mu.Lock()
	defer s.mu.Unlock()
	killsAtStart := s.mu.kills

	return func(op errorfs.OpKind) {
		for {
			s.mu.Lock()
			blocked := s.mu.kills == killsAtStart && s.mu.kind.blocks(op)
			changed := s.mu.changed
			s.mu.Unlock()
			if !blocked {
				return
			}
			<-changed
		}
	}
}

// exit ends a process at its own request, like kill -9.
func (f *fleet) exit(n *simNode, p *process, cause error) {
	if !n.runs(p) {
		return
	}
	f.note("%s exits: %v", n.name, cause)
	f.kill(rand.New(rand.NewPCG(0, 0)), 100, n)
	n.exits.Add(1)
	if !n.mayExit.Load() {
		f.fail("%s must not exit", n.name)
	}
}

// Time passes while a sync is stalled under a mutex that another goroutine waits for.
func TestSimulatedStall(t *testing.T) {
	testenv.NoRace(t)
	bubble.TestWithStalls(t, func(t *testing.T) {
		n := &simNode{mem: crashfs.New()}
		file, err := n.disk().Create("file", vfs.WriteCategoryUnspecified)
		require.NoError(t, err)
		defer file.Close()

		began := time.Now()
		n.stall.set(stallSyncs)
		time.AfterFunc(time.Hour, func() { n.stall.set(noStall) })

		var mu sync.Mutex
		took := make(chan time.Duration)
		for range 2 {
			go func() {
				mu.Lock()
				defer mu.Unlock()
				_ = file.SyncData()
				took <- time.Since(began)
			}()
		}
		require.Equal(t, []time.Duration{time.Hour, time.Hour}, []time.Duration{<-took, <-took})
	})
}
