package horizon

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	gossipKey      = "horizon"
	recordFile     = "horizon"
	maxRecordBytes = 64 << 10
	// notice is how long a horizon is published before samples are dropped. Gossip needs a fraction of that.
	notice = 3 * time.Second
	// settleTime is how long horizons and their gaps are kept after a node has returned.
	settleTime = 5 * time.Second
)

// Options of a Tracker. All but the flags, ReportedLoss and Clock are required.
type Options struct {
	Peers peers.Peers
	// Oldest returns the time of the oldest sample that this node's retention applies to; math.MaxInt64 if there is none.
	Oldest func() int64
	// Retention returns how long this node keeps samples in any form.
	Retention func() time.Duration
	// SizeLimited is set if the node has a size limit, and JustUpgraded if the last release that ran on it kept no record.
	SizeLimited, JustUpgraded bool
	// ExpectsFile is set if an earlier start has written the file. Releases up to 0.7.0 write none while they have nothing to record.
	ExpectsFile bool
	// ReportedLoss is the Before of the loss that the node reported when it last ran, or 0. It stands in for a lost file.
	ReportedLoss int64

	// Dir is the data directory, in FS.
	Dir    string
	FS     vfs.FS
	Logger *slog.Logger

	// Clock has the cluster's time; nil is the machine's clock.
	Clock *wallclock.Clock
}

// Tracker keeps this node's record, and follows those of the others.
type Tracker struct {
	opts Options
	// syncing is held while the record is saved and published, and guards the next two fields.
	syncing          chan struct{}
	saved, published []byte

	mu struct {
		sync.Mutex
		record record
		// noticed is the horizon that MayDrop has published at noticedAt.
		noticed   int64
		noticedAt time.Time
		// last is the latest survey, if any.
		last *survey
		// absentAt is the time of the latest survey from which a holder was absent.
		absentAt time.Time
		// recentOldest is survey.recentOldest, which a survey has last found at recentAt.
		recentOldest int64
		recentAt     time.Time

		// The remaining fields cache the costly parts of a survey.
		placement *placement.Placement
		holders   map[placement.NodeID]bool
		decoded   map[string]*announcement // by their text
	}
}

// Open reads the record, and publishes it. It must be called before the node joins its cluster.
func Open(opts Options) *Tracker {
	t := &Tracker{opts: opts, syncing: make(chan struct{}, 1)}
	r, err := t.read()
	if err != nil {
		opts.Logger.Error("Could not read which samples this node has dropped; inferring that from its oldest sample", "err", err)
	}

	// Other nodes would bring back the loss, and also know whether it has been acknowledged since.
	p := opts.Peers.Placement()
	isAlone := p != nil && len(p.Nodes) == 1
	if err != nil && isAlone && opts.ReportedLoss != 0 {
		all := slices.Repeat(bitmap{0xff}, (len(p.Shards)+7)/8)
		r.Loss = loss{cut{Shards: all, Before: opts.ReportedLoss}, p.Epoch}
	}

	// Without a record, anything before the oldest part may have been dropped to free space.
	switch oldest := opts.Oldest(); {
	case oldest == math.MaxInt64:
	case err != nil || opts.JustUpgraded && opts.SizeLimited:
		r.Before = max(r.Before, floor(oldest, slot))
	case opts.JustUpgraded: // It may have had a limit, but more likely its shards had no older samples.
		r.Unrecorded = floor(oldest, slot)
	}
	t.mu.record = r
	_ = t.sync() // Run tries again, and logs the error.
	return t
}

func (t *Tracker) path() string { return t.opts.FS.PathJoin(t.opts.Dir, recordFile) }

// read returns the saved record, or an empty one. It sets saved if the file is valid, so that sync replaces any other.
func (t *Tracker) read() (record, error) {
	empty := record{Version: recordVersion, Before: none}
	text, err := durable.Read(t.opts.FS, t.path(), maxRecordBytes)
	if errors.Is(err, os.ErrNotExist) && !t.opts.ExpectsFile {
		return empty, nil
	}

	var r record
	if err == nil {
		err = durable.DecodeMaybeChecked(text, checkedVersion, &r)
	}
	if err == nil && r.Version != recordVersion {
		err = fmt.Errorf("unknown version %d", r.Version)
	}
	if err != nil {
		return empty, fmt.Errorf("%s: %w", t.path(), err)
	}
	t.saved = text
	return r, nil
}

// sync saves and publishes the record if it has changed. A full disk does not keep it from being published.
func (t *Tracker) sync() error {
	t.syncing <- struct{}{}
	defer func() { <-t.syncing }()
	t.mu.Lock()
	r := t.mu.record
	t.mu.Unlock()

	if value := durable.Encode(announcement{r, t.opts.Oldest()}); !bytes.Equal(value, t.published) {
		if err := t.opts.Peers.Publish(gossipKey, value); err != nil {
			return fmt.Errorf("publish the horizon: %w", err)
		}
		t.published = value
	}
	if text := durable.EncodeChecked(checkedVersion, r); !bytes.Equal(text, t.saved) {
		if err := durable.Replace(t.opts.FS, t.path(), text); err != nil {
			return fmt.Errorf("save the horizon: %w", err)
		}
		t.saved = text
	}
	return nil
}

// withSurvey calls f with the record and a fresh survey, unless there is no placement yet.
func (t *Tracker) withSurvey(f func(*record, *survey)) {
	c := t.opts.Peers
	p, entries, oldest := c.Placement(), c.Published(gossipKey), t.opts.Oldest()
	if p == nil {
		return
	}
	now, confirmed := t.opts.Clock.Confirmed()
	retained := floor(t.opts.Clock.Reached(now.Time).Add(-t.opts.Retention()).UnixMilli(), day)

	t.mu.Lock()
	defer t.mu.Unlock()
	if p != t.mu.placement {
		t.mu.placement, t.mu.holders = p, holdersOf(p)
	}
	s := &survey{self: c.Self(), placement: p, holders: t.mu.holders, alive: c.Alive, retained: retained, unsureOfDate: !confirmed}
	s.announced = make(map[placement.NodeID]*announcement, len(entries))

	decoded := make(map[string]*announcement, len(entries))
	for _, entry := range entries {
		a, known := t.mu.decoded[string(entry.Value)]
		if !known {
			a = decodeAnnouncement(entry.Value)
		}
		decoded[string(entry.Value)] = a
		if _, placed := p.Node(entry.Node); placed && a != nil {
			s.announced[entry.Node] = a
		}
	}
	t.mu.decoded = decoded
	s.announced[s.self] = &announcement{t.mu.record, oldest}

	expected, exact := s.oldest()
	if !exact {
		t.mu.absentAt = time.Now()
	}
	if expected <= t.mu.recentOldest || time.Since(t.mu.recentAt) >= settleTime {
		t.mu.recentOldest, t.mu.recentAt = expected, time.Now()
	}
	s.settling, s.recentOldest = time.Since(t.mu.absentAt) < settleTime, t.mu.recentOldest
	t.mu.last = s
	f(&t.mu.record, s)
}

// decodeAnnouncement returns nil for an entry that it can't read.
func decodeAnnouncement(value []byte) *announcement {
	var a announcement
	if json.Unmarshal(value, &a) != nil || a.Version != recordVersion {
		return nil
	}
	return &a
}

// Run keeps the record up to date until ctx ends.
func (t *Tracker) Run(ctx context.Context) error {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for failing := false; ; {
		t.withSurvey(func(r *record, s *survey) { *r = s.next(*r) })
		err := t.sync()
		if err != nil && !failing {
			t.opts.Logger.Warn("Could not record which samples this node lacks for good; retrying", "err", err)
		}
		failing = err != nil
		if ctx.Err() != nil { // The last round has saved any loss that was noticed meanwhile.
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}

// View returns the horizons of all nodes as gaps, and the loss that queries must warn of, if any.
func (t *Tracker) View() (gaps []placement.Gap, lost placement.Loss) {
	t.withSurvey(func(r *record, s *survey) {
		gaps = s.gaps()
		if l := s.next(*r).Loss; l.Epoch > 0 && l.Before > s.retained {
			lost = placement.Loss{Shards: l.Shards.set(s.placement.Bits), Before: l.Before}
		}
	})
	return gaps, lost
}

// MayDrop is storage.Options.MayDrop. It announces a horizon, and returns it when it is called again after the notice.
func (t *Tracker) MayDrop(before int64) (allowed int64) {
	t.mu.Lock()
	allowed = none
	switch {
	case t.mu.noticedAt.IsZero() || t.mu.record.Before < t.mu.noticed: // The last horizon has been forgotten.
		t.mu.noticed, t.mu.noticedAt = before, time.Now()
	case time.Since(t.mu.noticedAt) >= notice:
		allowed = t.mu.noticed
		if before > allowed {
			t.mu.noticed, t.mu.noticedAt = before, time.Now()
		}
	}
	t.mu.record.Before = max(t.mu.record.Before, before)
	t.mu.Unlock()

	_ = t.sync() // Dropping must go on if the disk is full. Run saves the record once there is space.
	return allowed
}

// Copied records the horizon that replicas inherit when their samples from mint on are copied to this node.
func (t *Tracker) Copied(shards *series.ShardSet, mint int64) error {
	t.withSurvey(func(r *record, s *survey) { *r = s.copied(*r, shards, mint) })
	return t.sync()
}

// Removed records what may have been lost with a node that an epoch has removed from a placement. It does not block.
func (t *Tracker) Removed(id placement.NodeID, from *placement.Placement, epoch uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()

	var lost cut
	if t.mu.last != nil {
		lost = t.mu.last.keptOnlyBy(id)
	}
	if shards := from.ShardsRelyingOn(id); len(shards) > 0 {
		lost = cut{Shards: lost.Shards.union(bitmapOf(shards...)), Before: t.opts.Clock.Now().UnixMilli()}
	}

	if lost.Shards != nil {
		lost.Before = max(lost.Before, t.mu.record.Loss.Before)
		t.mu.record.mergeLoss(loss{lost, epoch}, 0)
	}
}

// Acknowledge ends the warnings about the losses so far, on all nodes. It may be repeated.
func (t *Tracker) Acknowledge() error {
	t.withSurvey(func(r *record, s *survey) {
		r.mergeLoss(loss{}, s.next(*r).Loss.Epoch)
	})
	return t.sync()
}
