package archive

import (
	"context"
	"errors"
	"fmt"
	"path"
	"sort"
	"time"

	"github.com/barograph-db/barograph/ingest/backup/bucket"
)

const day = int64(24 * time.Hour / time.Millisecond)

// Policy says which manifests are kept. Its times are Unix milliseconds.
type Policy struct {
	// Now is the time of the writer's newest manifest. Any object that it has written since is safe from pruning.
	Now int64
	// Keep is how far back a restore must be able to go.
	Keep time.Duration
	// Deletions are the times at which users deleted samples.
	Deletions []int64
}

// Kept reports for each manifest whether it is kept. The entries must be sorted by time. It keeps all of the last 24
// hours, and the newest complete one. Within Keep, it also keeps the last one before each deletion, the last one of each day
// (UTC) or else the last complete one if the day has any, and the one in effect at the beginning of that period.
func (p Policy) Kept(entries []Entry) []bool {
	kept, oldest := make([]bool, len(entries)), p.Now-p.Keep.Milliseconds()
	daily, newestComplete := map[int64]int{}, -1
	for i, e := range entries {
		kept[i] = e.Time > p.Now-day || i == len(entries)-1
		if last, ok := daily[e.Time/day]; !ok || e.Complete || !entries[last].Complete {
			daily[e.Time/day] = i
		}
		if e.Complete {
			newestComplete = i
		}
	}
	first := -1
	for _, i := range daily {
		if entries[i].Time > oldest {
			kept[i] = true
		} else {
			first = max(first, i)
		}
	}
	also := []int{first, newestComplete}
	for _, t := range p.Deletions {
		if t > oldest {
			also = append(also, sort.Search(len(entries), func(i int) bool { return entries[i].Time >= t })-1)
		}
	}
	for _, i := range also {
		if i >= 0 {
			kept[i] = true
		}
	}
	return kept
}

// Pruned is the result of Prune.
type Pruned struct {
	// Manifests and Objects count what was deleted.
	Manifests, Objects int
	// Lost has the keys that a kept manifest names, but that are missing, and those of corrupt lists.
	Lost map[string]bool
}

// Prune deletes the manifests that the policy does not keep, and then the objects that no kept manifest names. It spares
// objects that are younger than a day, since a manifest may be about to name them, and files that Barograph did not write.
// It deletes no object that an unreadable manifest or list might name.
func (a *Archive) Prune(ctx context.Context, p Policy) (result Pruned, err error) {
	entries, err := a.Manifests(ctx)
	if err != nil || len(entries) == 0 {
		return result, err
	}
	u := usage{named: map[string]bool{}, unknownDirs: map[string]bool{}, lost: map[string]bool{}}
	var unreadable error
	for i, kept := range p.Kept(entries) {
		if !kept {
			if err := a.bucket.Delete(ctx, a.Path(entries[i].Key)); err != nil {
				return result, err
			}
			result.Manifests++
			continue
		}
		if err := u.add(ctx, a, entries[i]); errors.Is(err, ErrCorrupt) {
			unreadable = fmt.Errorf("no objects are pruned until this manifest has expired or is deleted: %w", err)
		} else if err != nil && !errors.Is(err, bucket.ErrNotFound) {
			return result, err
		}
	}
	keys, err := a.Keys(ctx)
	if err != nil {
		return result, err
	}
	for key := range u.named {
		if !keys[key] {
			u.lost[key] = true
		}
	}
	if result.Lost = u.lost; unreadable != nil {
		return result, unreadable
	}
	for key := range keys {
		if t, ours := writtenAt(key); !ours || t > p.Now-day || u.named[key] || u.unknownDirs[path.Dir(key)] {
			continue
		}
		if err := a.bucket.Delete(ctx, a.Path(key)); err != nil {
			return result, err
		}
		result.Objects++
	}
	return result, nil
}

// usage is what the kept manifests name.
type usage struct {
	named       map[string]bool
	unknownDirs map[string]bool // of the days with an unreadable list
	lost        map[string]bool
}

func (u *usage) add(ctx context.Context, a *Archive, e Entry) error {
	m, err := a.Manifest(ctx, e)
	if err != nil {
		return err
	}
	if m.Catalog.Key != "" {
		u.named[m.Catalog.Key] = true
	}
	for _, d := range m.Days {
		if u.named[d.List.Key] {
			continue
		}
		u.named[d.List.Key] = true
		segments, err := a.Segments(ctx, d)
		if IsLost(err) {
			u.lost[d.List.Key], u.unknownDirs[dayDir(d.Start)] = true, true
		} else if err != nil {
			return err
		}
		for _, s := range segments {
			for _, o := range s.Objects {
				u.named[o.Key] = true
			}
		}
	}
	return nil
}
