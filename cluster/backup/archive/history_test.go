package archive

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/bucket"
)

// tree writes manifests, and names them by letters.
type tree struct {
	t       *testing.T
	archive *Archive
	entries map[string]Entry
	names   map[string]string
}

// newTree takes words like "c3b*": the name, the number, the parent or a dash, and a star if it is marked as forked. The nth
// manifest is written in hour n.
func newTree(t *testing.T, b bucket.Bucket, words string) *tree {
	tr := &tree{t, New(b, "a"), map[string]Entry{}, map[string]string{}}
	for i, word := range strings.Fields(words) {
		m := &Manifest{Name: word, Number: uint64(word[1] - '0'), Parent: tr.entries[word[2:3]].Key, Forked: len(word) > 3, Time: int64(i) * hour, Complete: true}
		e, _, err := tr.archive.PutManifest(t.Context(), m, nil)
		require.NoError(t, err)
		tr.entries[word[:1]], tr.names[e.Key] = e, word[:1]
	}
	return tr
}

func (tr *tree) history() History {
	h, err := tr.archive.Manifests(tr.t.Context())
	require.NoError(tr.t, err)
	return h
}

func (tr *tree) text(h History) (text string) {
	for _, e := range h {
		text += tr.names[e.Key]
	}
	return text
}

func TestBranches(t *testing.T) {
	for name, tc := range map[string]struct{ manifests, pruned, want string }{
		"version 1":             {"a0- b0- c0-", "", "[abc]"},
		"upgrade":               {"a0- b0- c1b d2c", "b", "[acd]"},
		"gaps":                  {"a1- b2a c3b d4c e5d", "bd", "[ace]"},
		"at the same time":      {"a1- b2a c2a", "", "[ab ac]"},
		"fork":                  {"a1- b2a c3a* d4b* e5c*", "", "[abd ace]"},
		"resolved":              {"a1- b2a c3a* d4b* e5c", "", "[ace]"},
		"forked again":          {"a1- b2a c3a* d4c e5b*", "", "[acd abe]"},
		"late manifest":         {"a1- c3a b2a", "", "[ac]"},
		"other branch is gone":  {"a1- b2a c3a* d4c*", "b", "[acd]"},
		"two beginnings":        {"a1- b1-", "", "[a b]"},
		"release 0.3.0 goes on": {"a0- b1a c0- d2b", "", "[abd]"},
	} {
		tr := newTree(t, memoryBucket(t), tc.manifests)
		for _, letter := range tc.pruned {
			require.NoError(t, tr.archive.bucket.Delete(t.Context(), tr.archive.Path(tr.entries[string(letter)].Key)))
		}
		var lines []string
		ids := map[string]bool{}
		for _, b := range tr.history().Branches() {
			lines, ids[b.ID] = append(lines, tr.text(b.History)), true
		}
		require.Equal(t, tc.want, fmt.Sprint(lines), name)
		require.Len(t, ids, len(lines), name)
	}
}

// lockedBucket refuses to delete some objects.
type lockedBucket struct {
	bucket.Bucket
	locked map[string]bool
}

func (b lockedBucket) Delete(ctx context.Context, key string) error {
	if b.locked[key] {
		return bucket.ErrRefused
	}
	return b.Bucket.Delete(ctx, key)
}

// hidingBucket lists an object, but does not find it.
type hidingBucket struct {
	bucket.Bucket
	hidden string
}

func (b *hidingBucket) Get(ctx context.Context, key string, maxBytes int64) ([]byte, error) {
	if key == b.hidden {
		return nil, bucket.ErrNotFound
	}
	return b.Bucket.Get(ctx, key, maxBytes)
}

func TestPruneKeepsObjectsWhileAManifestIsNotFound(t *testing.T) {
	b := &hidingBucket{Bucket: memoryBucket(t)}
	a := New(b, "a")
	writeBackup(t, a, day)
	kept, _, _ := writeBackup(t, a, 5*day)
	writeBackup(t, a, 10*day)
	b.hidden = a.Path(kept.Key)

	result, err := a.Prune(t.Context(), Policy{Now: 10 * day, Keep: 48 * time.Hour})
	require.ErrorContains(t, err, "no objects are pruned")
	require.Equal(t, 1, result.Manifests)
	require.Zero(t, result.Objects)
}

func TestPruneBranches(t *testing.T) {
	policy := Policy{Now: 10 * day, Keep: time.Hour}
	tr := newTree(t, memoryBucket(t), "a1- b2a c3b d4b*")
	_, err := tr.archive.Prune(t.Context(), policy)
	require.ErrorIs(t, err, ErrForked)
	require.Equal(t, "abcd", tr.text(tr.history()))

	// While an abandoned manifest exists, no gap may lead to it.
	b := lockedBucket{memoryBucket(t), map[string]bool{}}
	tr = newTree(t, b, "a1- b2a c3b d4b* e5c* f6d g7f")
	b.locked[tr.archive.Path(tr.entries["e"].Key)] = true
	_, err = tr.archive.Prune(t.Context(), policy)
	require.ErrorIs(t, err, bucket.ErrRefused)
	require.Equal(t, "defg", tr.text(tr.history()))
	require.Equal(t, "dfg", tr.text(tr.history().Branches()[0].History))
	clear(b.locked)
	_, err = tr.archive.Prune(t.Context(), policy)
	require.NoError(t, err)
	require.Equal(t, "g", tr.text(tr.history()))
}

// Pruning goes on after a refusal, and keeps what a locked manifest names, and what the next one will.
func TestPruneLockedObjects(t *testing.T) {
	b := lockedBucket{memoryBucket(t), map[string]bool{}}
	a := New(b, "a")
	first, _, _ := writeBackup(t, a, day)
	_, _, locked := writeBackup(t, a, 2*day)
	_, _, spare := writeBackup(t, a, 3*day)
	writeBackup(t, a, 10*day)
	b.locked[a.Path(first.Key)], b.locked[a.Path(locked.Key)] = true, true
	newest, _, _ := writeBackup(t, a, 20*day)
	result, err := a.Prune(t.Context(), Policy{Now: 20 * day, Keep: time.Hour, Spare: map[string]bool{spare.Key: true}})
	require.ErrorIs(t, err, bucket.ErrRefused)
	require.Equal(t, []int{2, 4}, []int{result.Manifests, result.Objects})
	_, err = readAll(t, a)
	require.NoError(t, err)
	h, err := a.Manifests(t.Context())
	require.NoError(t, err)
	require.Equal(t, []Entry{first, newest}, []Entry{h[0], h[2]})
}

// A reader of version 1 takes the marker for a newer manifest, and this release ignores it.
func TestMarker(t *testing.T) {
	a := New(memoryBucket(t), "a")
	require.NoError(t, a.PutMarker(t.Context(), day))
	h, err := a.Manifests(t.Context())
	require.NoError(t, err)
	require.Empty(t, h)
	require.Equal(t, "c6aa608e38a07c59", markerHash, "it is part of the format")
	require.ErrorIs(t, a.decode("", []byte(marker), 1, &Manifest{}), ErrNewer)
}

func TestVersion2(t *testing.T) {
	a := fixture(t, "v2")
	h, err := a.Manifests(t.Context())
	require.NoError(t, err)
	branches := h.Branches()
	require.Len(t, branches, 2)
	m, err := a.Manifest(t.Context(), branches[1].Last())
	require.NoError(t, err)
	require.Equal(t, []any{2, uint64(3), h[0].Key, true, 30 * day, uint64(1)}, []any{m.Version, m.Number, m.Parent, m.Forked, m.Retention, m.Deleted})
}
