package sender

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/frame"
)

const (
	// exemplarAge is how much older than its sample an exemplar may be, in ms. Its time is that of the observation.
	exemplarAge = 2 * minute
	// metadataInterval is how often metadata is read again. New metric names have it read earlier.
	metadataInterval = time.Minute
	// maxUndescribed is the number of metric names without metadata that are remembered.
	maxUndescribed = 100_000
	// describeTimeout bounds the reading and sending of what is only sent on a best-effort basis.
	describeTimeout = 5 * time.Second
)

// metadata caches the metadata of all metric families.
type metadata struct {
	families map[string]*frame.Metadata // nil unless it travels with the series
	// undescribed has the names that have had the cache read again in vain.
	undescribed    map[string]bool
	readAt, sentAt time.Time
}

// of returns the metadata for a metric name, or nil.
func (m *metadata) of(name string) *frame.Metadata {
	if found := m.families[name]; found != nil {
		return found
	}
	family, suffix, found := strings.CutLast(name, "_")
	if found && slices.Contains([]string{"bucket", "count", "sum", "total", "created", "info", "gcount", "gsum"}, suffix) {
		return m.families[family]
	}
	return nil
}

// expect is called with the name of each new series.
func (m *metadata) expect(name string) {
	if m.families != nil && m.of(name) == nil && !m.undescribed[name] && len(m.undescribed) < maxUndescribed {
		m.undescribed[name], m.readAt = true, time.Time{}
	}
}

// describe attaches exemplars to runs, and refreshes the metadata. What can't be read is left out.
func (w *worker) describe(ctx context.Context, runs []run) {
	ctx, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()
	if m := &w.to.memory.metadata; !w.to.Config.InlineMetadata() {
		m.families = nil
	} else if time.Since(m.readAt) >= metadataInterval {
		m.readAt = time.Now()
		if all, err := w.opts.Metadata(ctx); err == nil {
			if m.families == nil {
				m.undescribed = map[string]bool{}
			}
			m.families = make(map[string]*frame.Metadata, len(all))
			for i := range all {
				m.families[all[i].Metric] = &all[i]
			}
		}
	}
	if !w.to.Config.SendExemplars {
		return
	}
	if w.exemplars == nil {
		w.exemplars = map[identity][]frame.Exemplar{}
		all, _ := w.opts.Exemplars(ctx, w.Mint-exemplarAge, w.Maxt)
		for _, s := range all {
			_, id := w.to.memory.identify(s.Labels.Fingerprint(), s.Labels)
			w.exemplars[id] = s.Exemplars
		}
	}
	for i := range runs {
		r := &runs[i]
		for _, e := range w.exemplars[r.id] {
			if e.T > r.exemplar && e.T >= w.oldest {
				r.exemplars = append(r.exemplars, e)
			}
		}
	}
}

// sendMetadata sends the metadata of all families, if protocol 1.0 is used and it is time. The node with the first partition does.
func (w *worker) sendMetadata(ctx context.Context) {
	c, m := w.to.Config, &w.to.memory.metadata
	if c.InlineMetadata() || !c.Metadata.Send || w.Partitions.And(feed.OnePartition(0)).Empty() || time.Since(m.sentAt) < time.Duration(c.Metadata.SendInterval) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()
	all, err := w.opts.Metadata(ctx)
	if err == nil && len(all) == 0 {
		return
	}
	if m.sentAt = time.Now(); err == nil {
		err = w.to.client.SendMetadata(ctx, all)
	}
	if err != nil {
		w.to.logger.Debug("Could not send metadata by remote write", "err", err)
	}
}
