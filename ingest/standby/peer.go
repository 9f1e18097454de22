package standby

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cluster/remote"
	"github.com/barograph-db/barograph/cluster/throttle"
	"github.com/barograph-db/barograph/ingest/standby/source"
	"github.com/barograph-db/barograph/ingest/standby/wire"
	"github.com/barograph-db/barograph/storage/coverage"
)

// Peer sends requests to the change feed of another site. Its methods may be called concurrently.
type Peer struct {
	opts     *Options
	settings Settings
	takeover bool
	failover *remote.Failover
	throttle *throttle.Throttle
	received func(bytes int)
	// throttled counts the bytes that the rate applies to.
	throttled atomic.Int64
	// losses and missedDeletions have come with the last changes.
	losses          atomic.Pointer[coverage.Coverage]
	missedDeletions atomic.Bool
	// recovered has come with the last catalog.
	recovered atomic.Int64
}

// NewPeer returns a Peer for the URLs of the settings. With takeover, a former primary responds too.
//
// Of the options it needs Region and State.
func NewPeer(opts Options, s Settings, takeover bool) *Peer {
	s.Rate = cmp.Or(s.Rate, throttle.DefaultRate)
	return &Peer{
		opts: &opts, settings: s, takeover: takeover,
		failover: &remote.Failover{}, throttle: throttle.New(s.Rate), received: func(int) {},
	}
}

// Changes returns what has changed, and what users have deleted, since the stamp of an earlier response.
func (p *Peer) Changes(ctx context.Context, stamp []byte) (*wire.Changes, []*feed.Deletion, error) {
	resp, err := p.request(ctx, &wire.Request{Cursor: stamp}, nil)
	if err != nil {
		return nil, nil, err
	}
	defer resp.Close()

	lost, err := resp.losses()
	if err != nil {
		return nil, nil, err
	}
	p.losses.Store(&lost)
	p.missedDeletions.Store(resp.header.Get(source.MissedDeletionsHeader) != "")

	var changes *wire.Changes
	var deletions []*feed.Deletion
	for {
		event, err := resp.Next()
		switch {
		case errors.Is(err, io.EOF) && changes != nil:
			return changes, deletions, nil
		case err != nil:
			return nil, nil, err
		case event.Deleted != nil && changes == nil:
			deletions = append(deletions, event.Deleted)
		case event.Changes != nil && changes == nil:
			changes = event.Changes
		default:
			return nil, nil, errors.New("unexpected frame in the changes of the primary")
		}
	}
}

// MissedDeletions reports whether the last changes have lacked deletions that the other site no longer knows.
func (p *Peer) MissedDeletions() bool { return p.missedDeletions.Load() }

// Losses returns what the other site lacks itself.
func (p *Peer) Losses(ctx context.Context) (coverage.Coverage, error) {
	resp, err := p.request(ctx, &wire.Request{Digest: &feed.TimeRange{}}, nil)
	if err != nil {
		return coverage.Coverage{}, err
	}
	defer resp.Close()

	if _, _, err := resp.digests(); err != nil {
		return coverage.Coverage{}, err
	}
	return resp.losses()
}

// losses returns what the other site lacks itself.
func (r *response) losses() (coverage.Coverage, error) {
	var lost coverage.Coverage
	summary := r.header.Get(coverage.Header)
	if summary == "" {
		return lost, nil
	}
	if err := json.Unmarshal([]byte(summary), &lost); err != nil {
		return lost, fmt.Errorf("parse the losses of the other site: %w", err)
	}
	return lost, nil
}

// Digests returns the digests of a time range, and the partitions that the other site could read.
func (p *Peer) Digests(ctx context.Context, of feed.TimeRange) (d *feed.Digests, readable feed.Partitions, err error) {
	d, readable, _, err = p.timedDigests(ctx, of)
	return d, readable, err
}

// timedDigests also returns how long the response took, not counting attempts that have failed or found the site busy.
func (p *Peer) timedDigests(ctx context.Context, of feed.TimeRange) (d *feed.Digests, readable feed.Partitions, took time.Duration, err error) {
	resp, err := p.request(ctx, &wire.Request{Digest: &of}, nil)
	if err != nil {
		return nil, feed.Partitions{}, 0, err
	}
	defer resp.Close()

	d, readable, err = resp.digests()
	return d, readable.And(of.Partitions), time.Since(resp.requested), err
}

// digests reads the whole response to a request for digests.
func (r *response) digests() (*feed.Digests, feed.Partitions, error) {
	event, err := r.Next()
	if err != nil {
		return nil, feed.Partitions{}, err
	}
	if event.Digests == nil {
		return nil, feed.Partitions{}, errors.New("the response of the primary has no digests")
	}
	if _, err := r.Next(); err != nil && !errors.Is(err, io.EOF) {
		return nil, feed.Partitions{}, err
	}
	return event.Digests, event.Partitions, nil
}

// Probe returns an error unless the other site serves its feed. It costs that site nothing.
func (p *Peer) Probe(ctx context.Context) error {
	resp, err := p.tryURLs(ctx, &wire.Request{Digest: &feed.TimeRange{}}, nil, 0)
	if errors.Is(err, remote.ErrBusy) {
		return nil // It is serving other requests for the feed.
	}
	if err != nil {
		return err
	}
	defer resp.Close()

	_, _, err = resp.digests()
	return err
}

// Catalog returns the whole catalog of the other site.
func (p *Peer) Catalog(ctx context.Context) (*catalog.Catalog, error) {
	_, all, err := p.UpdateCatalog(ctx, &catalog.Catalog{})
	return all, err
}

// WithPushed returns a Peer of an active site whose catalogs have the pushed groups too.
func (p *Peer) WithPushed() *Peer {
	opts := *p.opts
	opts.WantsPushed = true
	return NewPeer(opts, p.settings, p.takeover)
}

// UpdateCatalog is Catalog for a caller that has an earlier one. It also returns the ID of the cluster that has responded.
func (p *Peer) UpdateCatalog(ctx context.Context, known *catalog.Catalog) (clusterID string, _ *catalog.Catalog, _ error) {
	header, changed, err := p.catalogChanges(ctx, known)
	switch {
	case err != nil:
		return "", nil, err
	case changed == nil:
		return header.ClusterID, known, nil
	}
	return header.ClusterID, known.Replace(header.Differing, changed), nil
}

// catalogChanges returns the buckets of the other site's catalog that differ from own, or nil if none does.
func (p *Peer) catalogChanges(ctx context.Context, own *catalog.Catalog) (*wire.CatalogHeader, *catalog.Catalog, error) {
	resp, err := p.request(ctx, &wire.Request{Catalog: own.Digests()}, nil)
	if err != nil {
		return nil, nil, err
	}
	defer resp.Close()

	header, changed, err := resp.Catalog()
	if err != nil {
		return nil, nil, fmt.Errorf("read the catalog of the primary: %w", err)
	}

	recovered, _ := strconv.ParseInt(resp.header.Get(source.RecoveredHeader), 10, 64) // It is 0 without the header.
	p.recovered.Store(recovered)
	return header, changed, nil
}

// Recovered identifies the last recovery that had emptied groups of the other site when its catalog was read; 0 is none.
func (p *Peer) Recovered() int64 { return p.recovered.Load() }
