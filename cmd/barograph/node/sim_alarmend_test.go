package node

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func TestAlarmEndsAfterACrash(t *testing.T) {
	testenv.NoRace(t)
	simulateWard(t, config.OptionalDuration{}, func(w *ward) {
		const alarm, unsyncedKept = "BarographNoLeader", 0
		rng := rand.New(rand.NewPCG(1, 1))
		w.kill(rng, unsyncedKept, w.nodes[1:]...)
		w.awaitNotification(7*time.Minute, alarm, "firing")

		time.Sleep(time.Minute) // An alarm is saved after its attempt, which has a timeout of half that.
		w.kill(rng, unsyncedKept, w.nodes[0])
		require.Equal(w.t, []string{"firing"}, w.hook.statuses(alarm))

		w.startAll(w.nodes)
		w.awaitNotification(7*time.Minute, alarm, "resolved")
	})
}
