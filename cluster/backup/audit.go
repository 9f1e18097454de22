package backup

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/storage/series"
)

// auditInterval is the longest time between two listings of the objects.
const auditInterval = time.Hour

// audit lists the bucket, and has everything written again that the next manifest would name in vain. A segment keeps its
// missing objects until the cluster has replaced it, so that a restore reports them otherwise. forget removes them at once.
func (s *session) audit(ctx context.Context, forget bool) error {
	exists, err := s.existingKeys(ctx)
	if err != nil {
		return fmt.Errorf("list the objects: %w", err)
	}
	s.rewrite(func(key string) bool { return !exists[key] })
	if forget {
		s.lostDays = nil
	}
	missing := map[string]bool{}
	s.contents.edit(series.Always(), func(seg *archive.Segment) (changed bool) {
		for _, o := range seg.Objects {
			if !exists[o.Key] {
				missing[o.Key], changed = true, changed || forget || !s.missing[o.Key]
			}
		}
		if forget {
			seg.Objects = slices.DeleteFunc(seg.Objects, func(o archive.Object) bool { return missing[o.Key] })
		}
		if changed {
			seg.Digest, s.lost = nil, append(s.lost, seg.Span())
		}
		return changed
	})
	if found := len(missing) - len(s.missing); found > 0 {
		s.metrics.missing.Add(float64(found))
		s.opts.Logger.Warn("Objects of the newest backup are missing; copying their samples again", "url", s.location, "objects", found)
	}
	s.missing, s.audited = missing, time.Now()
	return nil
}

// rewrite has the lists and the catalog written again if they are lost.
func (s *session) rewrite(lost func(key string) bool) {
	if lost(s.last.Catalog.Key) {
		s.last.Catalog = archive.Ref{}
	}
	for _, l := range s.contents {
		if lost(l.written.List.Key) {
			l.written = archive.Day{}
		}
	}
}

// missingIn returns a missing object of the segments that overlap a span.
func (s *session) missingIn(span series.Span) (archive.Object, bool) {
	if len(s.missing) > 0 {
		for seg := range s.contents.overlapping(span) {
			if i := slices.IndexFunc(seg.Objects, func(o archive.Object) bool { return s.missing[o.Key] }); i >= 0 {
				return seg.Objects[i], true
			}
		}
	}
	return archive.Object{}, false
}

// irreplaceable is called when everything has been copied. It returns an error if the bucket has lost samples that the cluster
// could not supply again.
func (s *session) irreplaceable() error {
	expired := s.opts.KeptFrom(time.UnixMilli(s.calendar().reached))
	s.lostDays = slices.DeleteFunc(s.lostDays, func(d archive.Day) bool { return d.Maxt < expired || s.contents.samples(d.Span()) >= d.Samples })
	o, found := s.missingIn(series.Always())
	if len(s.lostDays) > 0 {
		o, found = archive.Object{Ref: s.lostDays[0].List, Range: s.lostDays[0].Range}, true
	}
	if !found {
		return nil
	}
	return vanishedError(fmt.Sprintf("%s is lost, and the cluster may lack some of its samples from %s to %s",
		s.archive.Path(o.Key), formatTime(o.Mint), formatTime(o.Maxt)))
}
