package catalog

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"math"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

var exampleTime = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func snapshotOf(cluster string, shards ...int) *Snapshot {
	return &Snapshot{Version: 1, ClusterID: cluster, ClusterName: cluster, NodeID: "id", NodeName: "n1", Time: exampleTime, ShardCount: 8, Shards: shards}
}

func example() *Catalog {
	list := grouping.List{Common: series.FromStrings("job", "backup"), Stay: []series.Fingerprint{1, 2}}.Append(nil)
	return &Catalog{
		Time:         exampleTime.UnixMilli(),
		RuleGroups:   []RuleGroup{{Namespace: "team", Name: "a", Definition: "name: a\n"}, {Namespace: "team", Name: "b", Definition: "name: b\n"}},
		PushedGroups: []PushedGroup{{string(grouping.Of(map[string]string{"job": "backup"})), list}, {string(grouping.Of(map[string]string{"job": "report"})), list}},
		PushTarget:   grouping.List{}.Append(nil),
		Metadata:     []frame.Metadata{{Metric: "a", Type: "gauge", Help: "Help.", Unit: "bytes"}, {Metric: "b"}},
		Deletions: []Deletion{
			{Number: 1, At: 5, Mint: math.MinInt64, Maxt: 4, Matchers: []series.KeptMatcher{{Type: labels.MatchRegexp, Name: "job", Value: "a.*"}}},
			{Number: 2, At: 6, Maxt: 6, Matchers: []series.KeptMatcher{{Name: "job", Value: "b"}}},
		},
		Snapshots: []*Snapshot{snapshotOf("prod", 0, 2)},
	}
}

func TestVersion1(t *testing.T) {
	c, err := ReadSnapshotCatalog(vfs.Default, "testdata/v1")
	require.NoError(t, err)
	require.Equal(t, example(), c)
	s, err := ReadSnapshot(vfs.Default, "testdata/v1")
	require.NoError(t, err)
	require.Equal(t, snapshotOf("prod", 0, 2), s)
}

func TestEncodingIsDeterministic(t *testing.T) {
	c := example()
	slices.Reverse(c.RuleGroups)
	slices.Reverse(c.PushedGroups)
	slices.Reverse(c.Metadata)
	slices.Reverse(c.Deletions)
	require.Equal(t, example().Encode(), c.Encode())
	require.Equal(t, example().Digests(), c.Digests())
	decoded, err := Decode(c.Encode())
	require.NoError(t, err)
	require.Equal(t, example(), decoded)
	require.Len(t, new(Catalog).Encode(), 1+crc32.Size)
}

// sealed returns a catalog with these records and a valid checksum.
func sealed(records []byte) []byte {
	b := append([]byte{version}, records...)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

func record(kind byte, payload string) []byte { return fields.AppendText([]byte{kind}, payload) }

func TestAdditionsOfLaterReleasesAreSkipped(t *testing.T) {
	c, err := Decode(sealed(append(record(99, "new"), record(kindRuleGroup, "\x01n\x01g\x01y\x05owner")...)))
	require.NoError(t, err)
	require.Equal(t, &Catalog{RuleGroups: []RuleGroup{{Namespace: "n", Name: "g", Definition: "y"}}}, c)
}

func TestBadInput(t *testing.T) {
	good := example().Encode()
	for i := range good {
		_, err := Decode(good[:i])
		require.ErrorIs(t, err, errInvalid)
		flipped := slices.Clone(good)
		flipped[i] ^= 4
		_, err = Decode(flipped)
		require.ErrorIs(t, err, errInvalid)
	}
	snapshot := func(text string) []byte { return record(kindSnapshot, string(fields.AppendText(nil, text))) }
	for want, records := range map[string][]byte{
		"cut short":                record(kindRuleGroup, "\x01n\x09g"),
		"negative time":            record(kindTime, "\x01"),
		"cannot fit":               record(kindDeletion, "\x01\x00\x00\x00\x7f"),
		"above the limit of 3":     record(kindDeletion, "\x01\x00\x00\x00\x01\x04\x00\x00"),
		"more than 2097152":        slices.Repeat(record(99, ""), maxItems+1),
		"unknown version 2":        snapshot(`{"version":2}`),
		"cannot have 3 shards":     snapshot(`{"version":1,"shard_count":3}`),
		"shard 4 is out of range":  snapshot(`{"version":1,"shard_count":4,"shards":[4]}`),
		"more than 1024 snapshots": slices.Repeat(snapshot(`{"version":1,"shard_count":1}`), maxSnapshots+1),
	} {
		_, err := Decode(sealed(records))
		require.ErrorContains(t, err, want)
	}
	require.NoError(t, example().Check())
	large := &Catalog{Metadata: slices.Repeat([]frame.Metadata{{Help: strings.Repeat("x", 1<<20)}}, MaxBytes>>20)}
	require.ErrorContains(t, large.Check(), "the limits are")
}

func FuzzDecode(f *testing.F) {
	good := example().Encode()
	f.Add(good[1 : len(good)-crc32.Size])
	f.Fuzz(func(t *testing.T, records []byte) {
		c, err := Decode(sealed(records))
		if err != nil {
			return
		}
		again, err := Decode(c.Encode())
		require.NoError(t, err)
		require.Equal(t, c.Encode(), again.Encode())
		MissingShards(c.Snapshots...)
	})
}

func TestReplaceMakesCatalogsEqual(t *testing.T) {
	own, theirs := example(), example()
	theirs.RuleGroups[0].Definition += "#"
	theirs.PushedGroups, theirs.PushTarget = theirs.PushedGroups[1:], nil
	differing := theirs.Digests().Differing(own.Digests())
	sent := theirs.Select(differing)
	require.Equal(t, &Catalog{RuleGroups: theirs.RuleGroups[:1]}, sent)
	require.Equal(t, theirs.Select(math.MaxUint64).Encode(), own.Replace(differing, sent).Encode())
}

func TestMissingShards(t *testing.T) {
	require.Empty(t, MissingShards(nil, snapshotOf("a", 0, 1, 2, 3), snapshotOf("a", 3, 4, 5, 6, 7)))
	require.Equal(t, `[4 of the 8 shards of cluster "a" (1-3, 7) 7 of the 8 shards of cluster "b" (0, 2-7)]`,
		fmt.Sprint(MissingShards(snapshotOf("a", 0, 4), nil, snapshotOf("b", 1), snapshotOf("a", 5, 6))))
	var odd Shards
	for i := range 20 {
		odd = append(odd, 2*i+1)
	}
	require.True(t, strings.HasSuffix(odd.String(), "29, 31 and 4 more"), odd)
}

func TestOriginTracksMissingShards(t *testing.T) {
	fs := vfs.NewMem()
	open := func() *Origin { return OpenOrigin(fs, "", slog.New(slog.DiscardHandler)) }
	require.Empty(t, open().Missing(), "a snapshot of release 0.2.0")

	require.NoError(t, WriteSnapshot(fs, "", snapshotOf("a", 0, 1), &Catalog{}))
	require.NoError(t, open().imported([]*Snapshot{snapshotOf("a", 2, 3), snapshotOf("b", 4, 5, 6, 7)}))
	require.Contains(t, open().Missing(), "(4-7)")
	require.NoError(t, open().imported([]*Snapshot{snapshotOf("a", 4, 5, 6, 7)}))
	require.Empty(t, open().Missing())

	require.NoError(t, WriteSnapshot(fs, "", snapshotOf("a", 0, 1), &Catalog{}))
	o := open()
	require.NotEmpty(t, o.Missing())
	require.NoError(t, fs.Remove(SnapshotFile))
	require.Empty(t, o.Missing(), "an operator has accepted the loss")
}

type transport func(http.ResponseWriter, *http.Request)

func (f transport) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	f(w, r)
	return w.Result(), nil
}

func TestSendSplitsAndRetries(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := example()
		c.RuleGroups = slices.Repeat([]RuleGroup{{Namespace: "n", Name: "g", Definition: strings.Repeat("x", batchBytes/3)}}, 5)
		c.PushedGroups = slices.Repeat(c.PushedGroups[:1], batchGroups+1)
		var requests []string
		attempts := 0
		send := func(f transport) (Added, error) {
			return Send(t.Context(), &http.Client{Transport: f}, &url.URL{Scheme: "http", Host: "node"}, c)
		}
		added, err := send(func(w http.ResponseWriter, r *http.Request) {
			if attempts++; attempts%2 == 1 {
				w.WriteHeader(http.StatusServiceUnavailable)
				return
			}
			body, err := io.ReadAll(r.Body)
			require.NoError(t, err)
			got, err := Decode(body)
			require.NoError(t, err)
			require.Empty(t, got.Deletions)
			requests = append(requests, fmt.Sprint(len(got.Metadata), len(got.PushedGroups), len(got.RuleGroups), len(got.Snapshots)))
			require.NoError(t, json.NewEncoder(w).Encode(Added{RuleGroups: Counts{Added: len(got.RuleGroups)}, Rejections: make([]Rejection, 30)}))
		})
		require.NoError(t, err)
		require.Equal(t, []string{"2 0 0 0", "0 1000 0 1", "0 1 0 1", "0 0 2 0", "0 0 2 0", "0 0 1 0", "0 0 0 1"}, requests)
		require.Equal(t, 5, added.RuleGroups.Added)
		require.Len(t, added.Rejections, maxRejections)

		for status, want := range map[int]int{http.StatusNotFound: 1, http.StatusBadRequest: 1, http.StatusServiceUnavailable: maxAttempts} {
			attempts = 0
			_, err = send(func(w http.ResponseWriter, _ *http.Request) {
				attempts++
				w.WriteHeader(status)
			})
			require.Error(t, err)
			require.Equal(t, want, attempts)
			if status == http.StatusNotFound {
				require.ErrorIs(t, err, ErrUnsupported)
			}
		}
	})
}

func TestOwners(t *testing.T) {
	c := &Catalog{RuleGroups: []RuleGroup{{Namespace: "n", Name: "g", Definition: "y"}, {Owner: "a", Namespace: "n", Name: "g", Definition: "y"}}}
	require.Equal(t, sealed(append(record(2, "\x01n\x01g\x01y"), record(8, "\x01a\x01n\x01g\x01y")...)), c.Encode())
	decoded, err := Decode(c.Encode())
	require.NoError(t, err)
	require.Equal(t, c, decoded)
	decoded.RuleGroups[1].Owner = "b"
	require.NotZero(t, c.Digests().Differing(decoded.Digests()))
	_, err = Decode(sealed(record(kindOwnedRuleGroup, "\x00\x01n\x01g\x01y")))
	require.ErrorContains(t, err, "owner of a rule group is empty")
}

func TestGlobalGroups(t *testing.T) {
	c := &Catalog{RuleGroups: []RuleGroup{
		{Namespace: "n", Name: "g", Definition: "y", Global: true},
		{Owner: "a", Namespace: "n", Name: "g", Definition: "y", Global: true, PartialResponse: true},
	}}
	require.Equal(t, sealed(append(record(9, "\x00\x01n\x01g\x01y\x00"), record(9, "\x01a\x01n\x01g\x01y\x01")...)), c.Encode())
	decoded, err := Decode(c.Encode())
	require.NoError(t, err)
	require.Equal(t, c, decoded)
	decoded.RuleGroups[0].Global, decoded.RuleGroups[1].PartialResponse = false, false
	require.Equal(t, decoded, c.Replace(c.Digests().Differing(decoded.Digests()), decoded), "a standby sees that the modes have changed")
	for _, payload := range []string{"\x00\x01n\x01g\x01y", "\x00\x01n\x01g\x01y\x02"} {
		_, err = Decode(sealed(record(kindGlobalRuleGroup, payload)))
		require.ErrorIs(t, err, errInvalid)
	}
}

func TestAlerting(t *testing.T) {
	primary, standby := &Catalog{Alerting: map[string][]byte{}}, &Catalog{Alerting: map[string][]byte{"gone": {1}, "7": {1}}}
	for i := range 300 {
		primary.Alerting[fmt.Sprint(i)] = make([]byte, 10_000)
	}
	decoded, err := Decode(primary.Encode())
	require.NoError(t, err)
	require.Equal(t, primary, decoded)
	differing := primary.Digests().Differing(standby.Digests())
	require.Equal(t, primary, standby.Replace(differing, primary.Select(differing)))

	requests := 0
	earlier := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { // It skips records of unknown kinds.
		requests++
		_, _ = io.Copy(io.Discard, r.Body)
		_, _ = io.WriteString(w, "{}")
	}))
	defer earlier.Close()
	base, err := url.Parse(earlier.URL)
	require.NoError(t, err)
	added, err := Send(t.Context(), earlier.Client(), base, primary)
	require.NoError(t, err)
	require.Equal(t, 3, requests)
	require.Equal(t, 300, added.Rejected())
	require.Contains(t, added.Rejections[0].String(), "upgrade")
}
