package alertmanager

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAlarmNeedsNoQuorum(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		r.cluster.SetQuorum(false)
		for range 2 {
			r.nodes[0].alarms.Store([]Alarm{{ID: "disk-full", Node: "a", Text: "The disk is full."}})
			r.expect(50 * time.Second)
			require.Contains(r.t, r.expect(time.Minute, "disk-full+")[0].body, impairedAlert)
			r.nodes[0].alarms.Store([]Alarm{})
			r.expect(20*time.Second, "disk-full-")
		}
	})
}

func TestAlarmAndItsEndAreRetriedThroughOtherNodes(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		r.start()
		r.nodes[0].forbidden.Store(true)
		r.nodes[0].alarms.Store([]Alarm{{ID: "disk-full"}})
		r.expect(90*time.Second, "disk-full+")
		r.reload(basic)
		r.nodes[0].alarms.Store([]Alarm{})
		r.expect(time.Hour, "disk-full-")
	})
}

func TestDelegatedAlarmIsNeitherSentNorResolved(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		own := Alarm{Alert: SamplesLostAlert, ID: "samples-lost"}
		delegated := own
		delegated.Delegated = true

		r.nodes[0].alarms.Store([]Alarm{delegated})
		r.expect(time.Minute)
		r.nodes[0].alarms.Store([]Alarm{own})
		sent := r.expect(time.Minute, "samples-lost+")
		require.Contains(r.t, sent[0].body, `{"alertname":"BarographSamplesLost","id":"samples-lost","severity":"warning"}`)

		r.nodes[0].alarms.Store([]Alarm{delegated})
		r.expect(2 * alarmInterval)
		r.nodes[0].alarms.Store([]Alarm{})
		r.expect(time.Minute, "samples-lost-")
	})
}

func TestPromotionEndsTheAlarmOfAStandby(t *testing.T) {
	for promoted, want := range map[bool][]string{true: {"primary-down-"}, false: nil} {
		inRig(t, basic, func(r *rig) {
			r.nodes[0].alarms.Store([]Alarm{{Alert: "BarographPrimaryDown", ID: "primary-down"}})
			r.expect(time.Minute, "primary-down+")
			r.nodes[0].promoted.Store(promoted)
			r.nodes[0].stop()
			r.expect(time.Second, want...)
		})
	}
}

// The receiver may have got the alarm, although the node has stopped before the response.
func TestPromotionEndsAnAlarmThatIsBeingSent(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		r.respondWith(hang)
		r.nodes[0].alarms.Store([]Alarm{{Alert: "BarographPrimaryDown", ID: "primary-down"}})
		r.expect(alarmCheckInterval + time.Second)

		r.respondWith(nil)
		r.nodes[0].promoted.Store(true)
		r.nodes[0].stop()
		r.expect(time.Second, "primary-down-")
	})
}

// The receiver may have got the alarm, although its response has never arrived.
func TestAlarmThatHasTimedOutIsResolved(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		r.respondWith(hang)
		r.nodes[0].alarms.Store([]Alarm{{Alert: SamplesLostAlert, ID: "samples-lost"}})
		r.expect(alarmCheckInterval + time.Second)

		r.nodes[0].alarms.Store([]Alarm{})
		r.respondWith(nil)
		r.expect(directTimeout+2*alarmCheckInterval, "samples-lost-")
	})
}
