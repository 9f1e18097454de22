package archive

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/backup/bucket"
)

const day = int64(24 * time.Hour / time.Millisecond)

// Policy says which manifests are kept. Its times are Unix milliseconds.
type Policy struct {
	// Now is the writer's time.
	Now int64
	// Keep is how far back a restore must be able to go.
	Keep time.Duration
	// Deletions are the times at which users deleted samples.
	Deletions []int64
	// Spare has the keys of objects that the writer's next manifest may name.
	Spare map[string]bool
}

// Kept reports for each manifest of a line whether it is kept. It keeps all of the last 24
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
			also = append(also, History(entries).At(t-1))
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
	// Lost has the keys of the lists that a kept manifest names, but that cannot be read.
	Lost map[string]bool
}

// Prune deletes the manifests that the policy does not keep, and then the objects that no remaining manifest names. It spares
// objects that are younger than a day, since a manifest may be about to name them, and files that Barograph did not write.
// It deletes no object that an unreadable manifest or list might name, and nothing at all while the history has forked. If the
// bucket refuses some deletions, it does the others before it returns an error.
func (a *Archive) Prune(ctx context.Context, p Policy) (result Pruned, err error) {
	h, err := a.Manifests(ctx)
	if err != nil || len(h) == 0 {
		return result, err
	}
	if len(h.Heads()) > 1 || h.Last().Forked {
		return result, ErrForked
	}
	d := &deleter{archive: a}
	remaining, err := d.manifests(ctx, h, p)
	if result.Manifests = d.deleted; err != nil {
		return result, err
	}
	u := usage{named: map[string]bool{}, unknownDirs: map[string]bool{}, lost: map[string]bool{}}
	result.Lost = u.lost
	var unreadable error
	for _, e := range remaining {
		switch err := u.add(ctx, a, e); {
		case err == nil:
		case IsLost(err):
			unreadable = fmt.Errorf("no objects are pruned until this manifest has expired or is deleted: %w", err)
		default:
			return result, err
		}
	}
	if unreadable != nil {
		return result, unreadable
	}
	keys, err := a.Keys(ctx)
	for key := range keys {
		if t, ours := writtenAt(key); !ours || t > p.Now-day || u.named[key] || p.Spare[key] || u.unknownDirs[path.Dir(key)] {
			continue
		}
		if _, err = d.delete(ctx, key); err != nil {
			break
		}
	}
	if result.Objects = d.deleted - result.Manifests; err == nil && d.refused > 0 {
		err = fmt.Errorf("%d objects were left in place, for example: %w", d.refused, d.refusal)
	}
	return result, err
}

// deleter deletes objects, and counts those that the bucket protects instead of failing.
type deleter struct {
	archive          *Archive
	deleted, refused int
	refusal          error
}

func (d *deleter) delete(ctx context.Context, key string) (gone bool, err error) {
	switch err := d.archive.bucket.Delete(ctx, d.archive.Path(key)); {
	case errors.Is(err, bucket.ErrRefused):
		d.refused, d.refusal = d.refused+1, err
		return false, nil
	case err != nil:
		return false, err
	}
	d.deleted++
	return true, nil
}

// manifests deletes the manifests of a history without a fork that are no longer needed, and returns the others.
func (d *deleter) manifests(ctx context.Context, h History, p Policy) (remaining History, err error) {
	branches, err := d.archive.Branches(ctx, h)
	if err != nil {
		return nil, err
	}
	line := branches[0].History

	drop := func(e Entry, kept bool) {
		gone := false
		if !kept && err == nil {
			gone, err = d.delete(ctx, e.Key)
		}
		if !gone {
			remaining = append(remaining, e)
		}
	}
	for _, e := range h {
		if !line.Has(e) { // Its branch was abandoned, and its writer may have had a wrong clock.
			drop(e, p.Now-day < e.Time && e.Time < p.Now+day)
		}
	}
	// The line must have no gap that History.Line would fill with an abandoned manifest.
	abandoned := slices.Clone(remaining)
	for i, kept := range p.Kept(line) {
		drop(line[i], kept || len(abandoned) > 0 && line[i+1].Compare(abandoned[0]) > 0)
	}
	return remaining, err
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
