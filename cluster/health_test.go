package cluster

import (
	"encoding/hex"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
)

func someHealth() NodeHealth {
	return NodeHealth{
		Web: "http://a:1/b", Disk: Disk{Free: 300, Total: 1000}, Memory: Memory{Used: 10, Limit: 20}, MoveTime: 90 * time.Second,
		Repair:     Repair{Gaps: 2, Days: 1.5, SecondsLeft: 7},
		Hints:      []PendingHints{{Node: node(3).ID, Bytes: 128, Time: time.Second}},
		Conditions: []HealthCondition{{ID: "full", Since: time.Unix(100, 0).UTC(), Count: 3, Text: "ä"}},
		Retention:  "30d", DataBytes: 5, AccessControl: true, ExternalLabels: "{}",
	}
}

func hexOf(i int) string {
	id := node(i).ID
	return hex.EncodeToString(id[:])
}

func TestNodeHealth(t *testing.T) {
	v := someHealth()
	text := v.append(nil)
	require.Equal(t, "01"+"0c"+hex.EncodeToString([]byte(v.Web))+"ac02"+"e807"+"0a"+"14"+"5a"+"02"+"9601"+"07"+
		"01"+hexOf(3)+"8001"+"01"+
		"01"+"04"+hex.EncodeToString([]byte("full"))+"64"+"03"+"02"+"c3a4"+
		"03"+hex.EncodeToString([]byte("30d"))+"05"+"01"+"02"+hex.EncodeToString([]byte("{}")), hex.EncodeToString(text))
	got, err := decodeHealth(append(text, "what later versions add"...))
	require.NoError(t, err)
	require.Equal(t, v, got)
	const retention, data, labels = 4, 2, 3 // bytes; data includes the flags
	for i := range text {
		earlier, err := decodeHealth(text[:i])
		if i == len(text)-labels { // Release 0.3.0 ends here.
			require.NoError(t, err)
			require.True(t, earlier.AccessControl)
			require.Empty(t, earlier.ExternalLabels)
			continue
		}
		if i == len(text)-labels-data {
			require.NoError(t, err)
			require.Zero(t, earlier.DataBytes)
			continue
		}
		if i == len(text)-labels-data-retention { // Earlier releases end here.
			require.NoError(t, err)
			require.Equal(t, v.Conditions, earlier.Conditions)
			require.Empty(t, earlier.Retention)
			continue
		}
		require.ErrorIs(t, err, errHealth)
	}
}

// Vitals that are too large are trimmed, so that others can read the rest.
func TestNodeHealthIsTrimmed(t *testing.T) {
	v := NodeHealth{Web: strings.Repeat("a", maxWeb+1)}
	for i := range 2 * maxConditions {
		v.Conditions = append(v.Conditions, HealthCondition{ID: "x", Text: strings.Repeat("ä", maxConditionText)})
		v.Hints = append(v.Hints, PendingHints{Node: placement.NodeID{byte(i)}, Bytes: int64(i)})
	}
	v.trim()
	got, err := decodeHealth(v.append(nil))
	require.NoError(t, err)
	require.Empty(t, got.Web)
	require.Len(t, got.Conditions, maxConditions)
	require.Equal(t, strings.Repeat("ä", (maxConditionText-3)/2)+"…", got.Conditions[0].Text)
	require.Len(t, got.Hints, maxPendingHints)
	require.Equal(t, int64(2*maxConditions-maxPendingHints), got.Hints[0].Bytes, "the largest ones stay")
}

// Small changes of numbers are not published again, other changes are.
func TestNodeHealthDiffers(t *testing.T) {
	told := NodeHealth{Disk: Disk{Free: 500e9, Total: 1000e9}, Memory: Memory{Used: 5e9, Limit: 10e9}}
	for _, tc := range []struct {
		change func(*NodeHealth)
		news   bool
	}{
		{func(*NodeHealth) {}, false},
		{func(v *NodeHealth) { v.Disk.Free -= 4e9 }, false},
		{func(v *NodeHealth) { v.Disk.Free -= 6e9 }, true},
		{func(v *NodeHealth) { v.Memory.Used += 4e8 }, false},
		{func(v *NodeHealth) { v.Memory.Used += 6e8 }, true},
		{func(v *NodeHealth) { v.Repair.Gaps++ }, true},
		{func(v *NodeHealth) { v.MoveTime = time.Second }, true},
		{func(v *NodeHealth) { v.Hints = someHealth().Hints }, true},
		{func(v *NodeHealth) { v.Conditions = someHealth().Conditions }, true},
		{func(v *NodeHealth) { v.Web = "http://b" }, true},
	} {
		v := told
		tc.change(&v)
		require.Equal(t, tc.news, v.differ(&told), "%+v", v)
	}
	full := NodeHealth{Disk: Disk{Free: 1e9, Total: 1000e9}}
	fuller := NodeHealth{Disk: Disk{Free: 9e8, Total: 1000e9}}
	require.True(t, fuller.differ(&full), "if little is left, small changes count")
}

func FuzzDecodeVitals(f *testing.F) {
	v := someHealth()
	f.Add(v.append(nil))
	f.Add([]byte{healthVersion})
	v.ExternalLabels = "\x80"
	f.Add(v.append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		v, err := decodeHealth(b)
		if err != nil {
			require.Zero(t, v)
			return
		}
		require.LessOrEqual(t, len(v.Hints), maxPendingHints)
		require.LessOrEqual(t, len(v.Conditions), maxConditions)
		again, err := decodeHealth(v.append(nil))
		require.NoError(t, err)
		require.Equal(t, v, again)
	})
}

func TestPace(t *testing.T) {
	var p Pace
	at := time.Unix(0, 0)
	takes := func(after time.Duration, left float64) time.Duration {
		at = at.Add(after)
		return p.Takes(at, left)
	}
	require.Zero(t, takes(0, 0))
	require.Zero(t, takes(time.Second, 100), "there was no progress yet")
	require.Equal(t, 90*time.Second, takes(10*time.Second, 90))
	require.Equal(t, 180*time.Second, takes(10*time.Second, 90), "the work has stalled")
	require.Equal(t, 80*time.Second, takes(0, 80))
	require.Zero(t, takes(time.Second, 200), "new work has arrived")
	for range 50 {
		takes(time.Second, p.changes[len(p.changes)-1].left-1)
	}
	require.Equal(t, 149*time.Second, takes(time.Second, 149).Round(time.Second))
	require.Len(t, p.changes, paceChanges)
	require.Zero(t, takes(time.Second, 0))
}
