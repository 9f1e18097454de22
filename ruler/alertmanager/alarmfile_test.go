package alertmanager

import (
	"encoding/json"
	"net/http"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/base/durable"
)

const (
	rigAlarmFile = "/alarms"
	// oneCheck is enough time for a node to check its alarms, and afterHold to end a restored one.
	oneCheck  = alarmCheckInterval + time.Second
	afterHold = restoredAlarmHold + time.Minute
)

var writesFail = []Alarm{{ID: "writes-fail", Text: "Writes fail.", Urgent: true}}

// restartOn replaces the newest node with one that has a given disk.
func (r *rig) restartOn(disk vfs.FS) *rigNode {
	r.nodes[len(r.nodes)-1].stop()
	r.disk = disk
	return r.start()
}

func TestAlarmEndsAfterARestart(t *testing.T) {
	incidentOf := func(n received) any {
		var incident struct {
			GroupKey    string
			GroupLabels map[string]string
			Alerts      []struct{ Fingerprint, StartsAt string }
		}
		require.NoError(t, json.Unmarshal([]byte(n.body), &incident))
		return incident
	}

	inRig(t, basic, func(r *rig) {
		disk := vfs.NewCrashableMem()
		r.restartOn(disk).alarms.Store(writesFail)
		firing := r.expect(oneCheck, "writes-fail+")

		// The power fails, and the node is restarted once more before it has sent the end.
		disk = disk.CrashClone(vfs.CrashCloneCfg{})
		r.restartOn(disk)
		r.expect(time.Minute)
		r.restartOn(disk)
		resolved := r.expect(afterHold, "writes-fail-")
		require.Equal(r.t, incidentOf(firing[0]), incidentOf(resolved[0]))

		r.restartOn(disk)
		r.expect(afterHold)
	})
}

func TestAlarmThatOutlastsARestartEndsOnce(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		disk := vfs.NewMem()
		r.restartOn(disk).alarms.Store(writesFail)
		r.expect(oneCheck, "writes-fail+")

		n := r.restartOn(disk)
		r.expect(3 * time.Minute) // The node has yet to notice the cause.
		n.alarms.Store(writesFail)
		r.expect(oneCheck, "writes-fail+")
		n.alarms.Store([]Alarm{})
		r.expect(oneCheck, "writes-fail-")
		r.expect(afterHold)
	})
}

func TestRestartedNodeEndsNoAlarmWithoutALeader(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		disk := vfs.NewMem()
		r.restartOn(disk).alarms.Store(writesFail)
		r.expect(oneCheck, "writes-fail+")

		r.cluster.SetQuorum(false)
		r.restartOn(disk)
		r.expect(2*afterHold, "+") // BarographNoLeader has no ID.
		r.cluster.SetQuorum(true)
		r.expect(afterHold, "-", "writes-fail-")
	})
}

func TestEndOfAnAlarmOutlastsAFailingReceiver(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		disk := vfs.NewMem()
		n := r.restartOn(disk)
		n.alarms.Store(writesFail)
		r.expect(oneCheck, "writes-fail+")

		// First its repetition fails, and then its end.
		r.respondWith(failWith(http.StatusBadRequest))
		r.expect(alarmInterval + time.Minute)
		n.alarms.Store([]Alarm{})
		r.expect(time.Minute)

		r.restartOn(disk)
		r.respondWith(nil)
		r.expect(afterHold, "writes-fail-")
	})
}

func TestSickDiskDelaysNoAlarm(t *testing.T) {
	for name, tc := range map[string]struct{ stalls, readsToo bool }{
		"full":           {},
		"stalled writes": {stalls: true},
		"stalled reads":  {stalls: true, readsToo: true},
	} {
		t.Run(name, func(t *testing.T) {
			inRig(t, basic, func(r *rig) {
				var healthy, hit atomic.Bool
				defer healthy.Store(true)
				disk := vfs.NewCrashableMem()
				n := r.restartOn(errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
					for !healthy.Load() && (tc.readsToo || op.Kind == errorfs.OpFileWrite) {
						hit.Store(true)
						if !tc.stalls {
							return syscall.ENOSPC
						}
						time.Sleep(time.Second)
					}
					return nil
				})))

				n.alarms.Store(writesFail)
				r.expect(oneCheck, "writes-fail+")
				require.True(r.t, hit.Load())
				n.alarms.Store([]Alarm{{ID: "disk-stalled", Urgent: true}})
				r.expect(oneCheck, "writes-fail-", "disk-stalled+")

				// The alarm is saved as soon as the disk allows.
				healthy.Store(true)
				r.expect(2 * oneCheck)
				r.restartOn(disk.CrashClone(vfs.CrashCloneCfg{}))
				r.expect(afterHold, "disk-stalled-")
			})
		})
	}
}

func TestAlarmFileOfVersion1(t *testing.T) {
	// Beside an alarm for the rig's receiver, it has one for a receiver that is gone.
	whole, err := os.ReadFile("testdata/v1/alarms")
	require.NoError(t, err)

	for text, want := range map[string][]string{string(whole): {"queries-fail-"}, string(whole[:len(whole)/2]): nil} {
		inRig(t, basic, func(r *rig) {
			disk := vfs.NewMem()
			require.NoError(r.t, durable.Replace(disk, rigAlarmFile, []byte(text)))
			r.restartOn(disk).alarms.Store(writesFail)
			r.expect(oneCheck, "writes-fail+")
			r.expect(afterHold, want...)

			r.restartOn(disk)
			r.expect(afterHold, "writes-fail-")
		})
	}
}
