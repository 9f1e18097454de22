package cluster

import (
	"encoding/hex"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
)

func someVitals() Vitals {
	return Vitals{
		Web: "http://a:1/b", Disk: Disk{Free: 300, Total: 1000}, Memory: Memory{Used: 10, Limit: 20}, MoveTime: 90 * time.Second,
		Repair:    Repair{Gaps: 2, Days: 1.5, SecondsLeft: 7},
		Kept:      []Kept{{Node: node(3).ID, Bytes: 128, Time: time.Second}},
		Signs:     []Sign{{ID: "full", Since: time.Unix(100, 0).UTC(), Count: 3, Text: "ä"}},
		Retention: "30d", DataBytes: 5,
	}
}

func hexOf(i int) string {
	id := node(i).ID
	return hex.EncodeToString(id[:])
}

func TestVitals(t *testing.T) {
	v := someVitals()
	text := v.append(nil)
	require.Equal(t, "01"+"0c"+hex.EncodeToString([]byte(v.Web))+"ac02"+"e807"+"0a"+"14"+"5a"+"02"+"9601"+"07"+
		"01"+hexOf(3)+"8001"+"01"+
		"01"+"04"+hex.EncodeToString([]byte("full"))+"64"+"03"+"02"+"c3a4"+
		"03"+hex.EncodeToString([]byte("30d"))+"05", hex.EncodeToString(text))
	got, err := decodeVitals(append(text, "what later versions add"...))
	require.NoError(t, err)
	require.Equal(t, v, got)
	const retention, data = 4, 1 // bytes
	for i := range text {
		earlier, err := decodeVitals(text[:i])
		if i == len(text)-data {
			require.NoError(t, err)
			require.Zero(t, earlier.DataBytes)
			continue
		}
		if i == len(text)-data-retention { // Earlier releases end here.
			require.NoError(t, err)
			require.Equal(t, v.Signs, earlier.Signs)
			require.Empty(t, earlier.Retention)
			continue
		}
		require.ErrorIs(t, err, errVitals)
	}
}

// Vitals that are too large are trimmed, so that others can read the rest.
func TestVitalsAreTrimmed(t *testing.T) {
	v := Vitals{Web: strings.Repeat("a", maxWeb+1)}
	for i := range 2 * maxSigns {
		v.Signs = append(v.Signs, Sign{ID: "x", Text: strings.Repeat("ä", maxSignText)})
		v.Kept = append(v.Kept, Kept{Node: placement.NodeID{byte(i)}, Bytes: int64(i)})
	}
	v.trim()
	got, err := decodeVitals(v.append(nil))
	require.NoError(t, err)
	require.Empty(t, got.Web)
	require.Len(t, got.Signs, maxSigns)
	require.Equal(t, strings.Repeat("ä", (maxSignText-3)/2)+"…", got.Signs[0].Text)
	require.Len(t, got.Kept, maxKept)
	require.Equal(t, int64(2*maxSigns-maxKept), got.Kept[0].Bytes, "the largest ones stay")
}

// Small changes of numbers are not published again, other changes are.
func TestVitalsDiffer(t *testing.T) {
	told := Vitals{Disk: Disk{Free: 500e9, Total: 1000e9}, Memory: Memory{Used: 5e9, Limit: 10e9}}
	for _, tc := range []struct {
		change func(*Vitals)
		news   bool
	}{
		{func(*Vitals) {}, false},
		{func(v *Vitals) { v.Disk.Free -= 4e9 }, false},
		{func(v *Vitals) { v.Disk.Free -= 6e9 }, true},
		{func(v *Vitals) { v.Memory.Used += 4e8 }, false},
		{func(v *Vitals) { v.Memory.Used += 6e8 }, true},
		{func(v *Vitals) { v.Repair.Gaps++ }, true},
		{func(v *Vitals) { v.MoveTime = time.Second }, true},
		{func(v *Vitals) { v.Kept = someVitals().Kept }, true},
		{func(v *Vitals) { v.Signs = someVitals().Signs }, true},
		{func(v *Vitals) { v.Web = "http://b" }, true},
	} {
		v := told
		tc.change(&v)
		require.Equal(t, tc.news, v.differ(&told), "%+v", v)
	}
	full := Vitals{Disk: Disk{Free: 1e9, Total: 1000e9}}
	fuller := Vitals{Disk: Disk{Free: 9e8, Total: 1000e9}}
	require.True(t, fuller.differ(&full), "if little is left, small changes count")
}

func FuzzDecodeVitals(f *testing.F) {
	v := someVitals()
	f.Add(v.append(nil))
	f.Add([]byte{vitalsVersion})
	f.Fuzz(func(t *testing.T, b []byte) {
		v, err := decodeVitals(b)
		if err != nil {
			require.Zero(t, v)
			return
		}
		require.LessOrEqual(t, len(v.Kept), maxKept)
		require.LessOrEqual(t, len(v.Signs), maxSigns)
		again, err := decodeVitals(v.append(nil))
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
