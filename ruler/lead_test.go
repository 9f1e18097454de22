package ruler_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestNewLeaderAssignsGroupsAtOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		elected := make(chan struct{})
		f := newFleet(t, 2, counting)
		f.answers["count"] = always(one(1))
		f.edit = func(o *options) {
			o.Changed = func() <-chan struct{} {
				select {
				case <-elected:
					return nil
				default:
					return elected
				}
			}
		}
		evaluator := func() int {
			view, _ := f.nodes[1].ledger.View()
			return slices.IndexFunc(f.nodes, func(n *node) bool { return n.name == view.Groups[0].Node })
		}

		// The election falls between two of the leader's regular checks, which are a second apart.
		f.startAll()
		time.Sleep(10*time.Second + 100*time.Millisecond)
		f.kill(0)
		time.Sleep(noticed)
		require.Equal(t, 0, evaluator())

		close(elected)
		time.Sleep(100 * time.Millisecond)
		require.Equal(t, 1, evaluator())
	})
}
