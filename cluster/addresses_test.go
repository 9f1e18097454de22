package cluster_test

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// addressesDisk calls fault before each write of the saved addresses.
type addressesDisk struct {
	vfs.FS
	fault func() error
}

func (d addressesDisk) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if strings.Contains(name, "addresses") {
		if err := d.fault(); err != nil {
			return nil, err
		}
	}
	return d.FS.Create(name, category)
}

// Nodes find each other by their saved addresses. A disk that can't save them for a while holds nothing up.
func TestRestartFromSavedAddresses(t *testing.T) {
	for _, fault := range []string{"full", "stalled"} {
		t.Run(fault, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				f := newFleet(t)
				repairedAt := time.Now().Add(30 * time.Second)
				var writes atomic.Int64
				f.edit = func(o *cluster.Options) {
					o.BootstrapExpect = 3
					o.FS = addressesDisk{o.FS, func() error {
						writes.Add(1)
						if fault == "full" && time.Now().Before(repairedAt) {
							return syscall.ENOSPC
						}
						time.Sleep(time.Until(repairedAt))
						return nil
					}}
				}
				connected := func() bool {
					return f.agreed(3) && f.nodes[1].Alive(nodeID(2)) && f.nodes[2].Alive(nodeID(3)) && f.nodes[3].Alive(nodeID(1))
				}

				for i := 1; i <= 3; i++ {
					f.start(i, 1)
				}
				f.eventually(time.Until(repairedAt), "the cluster forms during the fault", connected)
				time.Sleep(70 * time.Second) // A failed write is retried after a minute.
				require.LessOrEqual(t, writes.Load(), int64(2*3), "each node writes once, and retries once")

				for i := 1; i <= 3; i++ {
					f.stop(i)
				}
				require.NoError(t, durable.Replace(f.disks[3], "data/addresses", []byte("corrupt")))
				const nobody = 9
				for i := 1; i <= 3; i++ {
					f.start(i, nobody)
				}
				f.eventually(20*time.Second, "the cluster forms without a working join address", connected)
			})
		})
	}
}

// A saved address may have passed to another cluster with the same name. The two must not meet.
func TestSavedAddressOfAnotherCluster(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.start(1)
		f.start(2, 1)
		f.eventually(time.Minute, "the address is saved", func() bool {
			text, _ := durable.Read(f.disks[1], "data/addresses", 1<<20)
			return strings.Contains(string(text), nodeID(2).String())
		})
		f.stop(2)
		f.stop(1)

		f.start(1)
		delete(f.disks, 2)
		f.edit = func(o *cluster.Options) { o.Node = nodeOf(9) }
		stranger := f.start(2)
		time.Sleep(time.Minute)
		require.Len(t, stranger.Status().Nodes, 1)
		require.False(t, f.nodes[1].Alive(nodeID(9)))
	})
}
