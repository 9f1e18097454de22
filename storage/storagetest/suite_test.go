//go:build !race

package storagetest_test

import (
	"testing"

	"github.com/barograph-db/barograph/storage/storagetest"
)

// TestOracle runs the suite on the oracle itself: the suite must not require anything that a correct store does not do.
func TestOracle(t *testing.T) {
	storagetest.Run(t, func() func(t *testing.T, dir string) storagetest.Store {
		stores := map[string]*storagetest.Oracle{}
		return func(_ *testing.T, dir string) storagetest.Store {
			if stores[dir] == nil {
				stores[dir] = storagetest.NewOracle()
			}
			return stores[dir]
		}
	}())
}
