package source

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net/http"
	"strconv"
	"time"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/cluster/remote"
	"github.com/barograph-db/barograph/ingest/standby/wire"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// Path is where a node answers copies, below its URL.
const Path = "/api/v1/region/follow"

// TakeoverHeader marks the requests of a site that takes over, or has done so. A former primary serves only those.
const TakeoverHeader = "Barograph-Takeover"

// PagesHeader marks the responses of a site whose nodes all answer requests for pages (wire.Request.Paged). Others are too old.
const PagesHeader = "Barograph-Pages"

// RecoveredHeader comes with the catalog of a site whose groups a recovery has emptied. It has feed.Deletions.Recovered.
const RecoveredHeader = "Barograph-Recovered"

// MissedDeletionsHeader comes with changes that lack some deletions. See feed.Report.MissesDeletions.
const MissedDeletionsHeader = "Barograph-Missed-Deletions"

// Options of a Source. All functions but Followed and ForOtherSite are needed.
type Options struct {
	// Region is the name of this region.
	Region   string
	Reporter *feed.Reporter
	feed.Store
	// Poller returns a new one for a standby.
	Poller func() feed.Poller
	// Metadata returns the metadata of all metric families, and Exemplars all exemplars in some time.
	Metadata  func(ctx context.Context) ([]frame.Metadata, error)
	Exemplars func(ctx context.Context, mint, maxt int64) ([]frame.ExemplarSeries, error)
	// Groups returns the catalog of the region with its rule groups and pushed groups, and ClusterID the region's ID.
	Groups    func(ctx context.Context) (*catalog.Catalog, error)
	ClusterID func() string
	// Retention returns how long raw samples are kept.
	Retention func() time.Duration
	// TooOld is called with the description of a standby that is refused because of its release.
	TooOld func(peer string)
	// Followed is called before a request of a standby is served. It may be nil.
	Followed func()
	// ForOtherSite adapts the alerting records of a catalog for the other active site. It is nil unless this one is active too.
	ForOtherSite func(alerting map[string][]byte)

	Logger *slog.Logger // nil discards logs
}

// Source answers copies. It is an http.Handler.
type Source struct {
	opts     Options
	turns    chan struct{}
	sessions sessions
	standbys standbys
}

const (
	// maxResponses is how many answers are given at a time; more are refused.
	maxResponses = 2
	// keepAliveInterval is how often the region shows that it works on a response.
	keepAliveInterval = time.Second
	// sendTimeout is how long a standby may take to receive one frame. A standby that stores history waits for its rate.
	sendTimeout = 2 * time.Minute
)

// New returns a Source.
func New(opts Options) *Source {
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	return &Source{opts: opts, turns: make(chan struct{}, maxResponses)}
}

// ServeHTTP answers a request, whose body the caller must limit.
func (s *Source) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	var q *wire.Request
	if err == nil {
		q, err = wire.DecodeRequest(body)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	standby := s.standbys.record(r)
	if !standby.TakesDeltas { // It would compute wrong rates from them.
		s.opts.TooOld(fmt.Sprintf("the standby %q", standby.Name))
		http.Error(w, "this standby "+protocol.TooOld, http.StatusBadRequest)
		return
	}
	if s.opts.Followed != nil {
		s.opts.Followed()
	}
	select {
	case s.turns <- struct{}{}:
		defer func() { <-s.turns }()
	default:
		http.Error(w, fmt.Sprintf("this node is already serving %d requests of standbys", maxResponses), http.StatusTooManyRequests)
		return
	}
	switch {
	case q.Catalog != nil:
		s.groups(r.Context(), w, standby, q.Catalog)
		return
	case q.Digest != nil:
		if q.Digest.Partitions.Empty() { // The other site only wants the headers.
			s.opts.Losses().SetHeaders(w.Header())
		}
		s.digests(r.Context(), s.begin(w), *q.Digest)
		return
	case q.Stored:
		s.stored(r.Context(), s.begin(w), q)
		return
	case len(q.TimeRanges) > 0:
		s.samples(r.Context(), standby, s.begin(w), q)
		return
	}

	lacked := s.opts.Losses() // What is filled in from now on may come only with the next report.
	report, err := s.opts.Reporter.Report(r.Context(), q.Cursor)
	if err == nil && report.Postponed && r.Header.Get(TakeoverHeader) != "" {
		// A successor takes this report for the last one.
		err = errors.New("too few nodes of the former primary can report their changes")
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}

	lacked.SetHeaders(w.Header())
	if report.MissesDeletions {
		w.Header().Set(MissedDeletionsHeader, "true")
	}
	out := s.begin(w)
	for _, d := range report.Deletions {
		if out.Deleted(d) != nil {
			return
		}
	}

	// A standby compares older times before it reads them, whatever has changed them.
	report.Changed = changes.JoinClosest(append(report.Changed, report.Rewritten...))
	if out.Changes(wire.Changes{Changes: report.Changes, Oldest: report.Now - s.opts.Retention().Milliseconds()}) == nil {
		_ = out.End() // The standby has gone.
	}
}

// groups sends the rule groups and pushed groups in the buckets that differ from those of a standby.
func (s *Source) groups(ctx context.Context, w http.ResponseWriter, to Standby, theirs *catalog.Digests) {
	c, err := s.opts.Groups(ctx)
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	if to.Active && !to.WantsPushed {
		c.PushedGroups, c.PushTarget = nil, nil
	}
	if to.Active && s.opts.ForOtherSite != nil {
		s.opts.ForOtherSite(c.Alerting)
	}
	if at := s.opts.Reporter.Deletions.Recovered(); at != 0 {
		w.Header().Set(RecoveredHeader, strconv.FormatInt(at, 10))
	}

	out := s.begin(w)
	if out.Catalog(wire.CatalogHeader{ClusterID: s.opts.ClusterID(), Differing: c.Digests().Differing(theirs)}, c) == nil {
		_ = out.End() // The standby has gone.
	}
}

// begin begins a response.
func (s *Source) begin(w http.ResponseWriter) *wire.Writer {
	remote.SetStreamHeaders(w.Header())
	w.Header().Set(PagesHeader, "true")

	control := http.NewResponseController(w)
	extend := func() { _ = control.SetWriteDeadline(time.Now().Add(sendTimeout)) } // Not all connections have deadlines.
	extend()
	return wire.NewWriter(w, func() error {
		extend()
		if err := control.Flush(); !errors.Is(err, http.ErrNotSupported) {
			return err
		}
		return nil
	}, s.opts.Region)
}

// samples sends the samples of the request's time ranges.
func (s *Source) samples(ctx context.Context, to Standby, out *wire.Writer, q *wire.Request) {
	x := s.sessions.take(q.Session, q.Records, time.Now())
	if x == nil {
		x = s.sessions.begin(to.ID, s.opts.Poller)
		if out.Anew() != nil {
			return
		}
	}
	for _, r := range q.TimeRanges {
		x.partitions = x.partitions.With(r.Partitions)
	}

	a := &response{Source: s, store: s.opts.Store, out: out, session: x, left: int64(min(q.MaxBytes, math.MaxInt64))}
	stop := showLife(out)
	err := a.send(ctx, q.TimeRanges)
	if err == nil {
		err = a.describe(ctx, q.TimeRanges)
	}
	stop()
	if err == nil && out.End() == nil { // Otherwise the standby has gone, and begins a new session.
		s.sessions.put(q.Session, x)
	}
}

// stored sends the series of the request's time ranges with their chunks as they are stored.
func (s *Source) stored(ctx context.Context, out *wire.Writer, q *wire.Request) {
	store := s.opts.Store
	if q.From > 0 {
		store = store.Between(q.From, feed.LastPrefix)
	}

	a := &response{Source: s, store: store, out: out, paged: q.Paged, left: int64(min(q.MaxBytes, math.MaxInt64))}
	stop := showLife(out)
	err := a.send(ctx, q.TimeRanges)
	stop()
	if err == nil {
		_ = out.End() // The standby has gone.
	}
}

// digests sends the digests of a time range. Partitions that can't be read are left out.
func (s *Source) digests(ctx context.Context, out *wire.Writer, of feed.TimeRange) {
	stop := showLife(out)
	d, missing, err := s.opts.Digests(ctx, of)
	stop()
	if ctx.Err() != nil {
		return
	}
	if err != nil {
		s.opts.Logger.Warn("Could not compare some samples with a standby of this region; it will retry", "err", err)
	}
	if out.Digests(d, of.Partitions.Without(missing)) == nil {
		_ = out.End() // The standby has gone.
	}
}

// response writes the samples that a request has asked for.
type response struct {
	*Source
	store   feed.Store
	out     *wire.Writer
	session *session    // nil for blocks
	blocks  wire.Blocks // without a session
	left    int64       // bytes
	paged   bool        // It may end within a partition.
}

// pack sends the samples of a set.
func (a *response) pack(set chunk.SeriesSet, within series.Span, send func([]byte) error) (err error) {
	if a.session == nil {
		return a.blocks.Pack(set, within, send)
	}
	_, err = a.session.packer.Pack(set, within, send)
	return err
}

// showLife writes signs of life until stop is called.
func showLife(out *wire.Writer) (stop func()) {
	return remote.KeepAlive(keepAliveInterval, out.KeepAlive)
}

// describe sends the exemplars that the session's series have in some time ranges, and once the metadata. What can't be read
// is left out.
func (a *response) describe(ctx context.Context, stretches []feed.TimeRange) error {
	all := stretches[0].Span
	for _, s := range stretches {
		all = series.Span{Mint: min(all.Mint, s.Mint), Maxt: max(all.Maxt, s.Maxt)}
	}
	exemplars, err := a.opts.Exemplars(ctx, all.Mint, all.Maxt)
	if err == nil {
		if err := a.session.packer.Exemplars(exemplars, a.record); err != nil {
			return err
		}
	}

	// Metadata belongs to no partition. Only the node that reads the first one gets it.
	if a.session.described || a.session.partitions.And(feed.OnePartition(0)).Empty() {
		return ctx.Err()
	}
	metadata, err := a.opts.Metadata(ctx)
	if err == nil {
		a.session.described = true
		return a.session.packer.Metadata(metadata, a.record)
	}
	return ctx.Err()
}

// record sends a record.
func (a *response) record(record []byte) error {
	a.left -= int64(len(record))
	return a.out.Record(record)
}

// send sends time ranges until the response is large enough.
func (a *response) send(ctx context.Context, stretches []feed.TimeRange) error {
	for i, stretch := range stretches {
		for piece := range a.opts.Pieces(stretch) {
			if a.left <= 0 {
				return nil
			}
			if err := a.piece(ctx, i, piece); err != nil {
				return err
			}
		}
	}
	return nil
}

// piece sends some parts of a time range.
func (a *response) piece(ctx context.Context, number int, p feed.TimeRange) error {
	polled, err := a.poll(p)
	if err == nil && !polled.Empty() {
		err = a.out.Read(number, polled, false)
	}
	if p.Partitions = p.Partitions.Without(polled); err != nil || p.Partitions.Empty() {
		return err
	}
	set, lacking, err := a.store.Read(ctx, p.Partitions.Shards(), p.Mint, p.Maxt)
	var missing feed.Partitions
	if lacking != nil {
		missing = feed.PartitionsOf(lacking)
	}

	page := &pageSet{SeriesSet: set, full: func() bool { return a.paged && a.left <= 0 }}
	if err == nil && set != nil {
		var gone error
		err = a.pack(page, p.Span, func(record []byte) error {
			gone = a.record(record)
			return gone
		})
		err = errors.Join(err, set.Close())
		if gone != nil {
			return gone
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		a.opts.Logger.Warn("Could not read samples for a standby of this region; it will retry", "err", err,
			"from", time.UnixMilli(p.Mint).UTC(), "to", time.UnixMilli(p.Maxt).UTC())
		missing = p.Partitions
	}

	read := p.Partitions.Without(missing)
	if page.next > 0 {
		// A prefix in a missing partition would skip the series that could not be read.
		if !read.And(feed.OnePartition(page.next.Partition())).Empty() {
			if err := a.out.NextPage(page.next); err != nil {
				return err
			}
		}
		read = read.And(page.next.Passed())
	}
	if !read.Empty() {
		if err := a.out.Read(number, read, false); err != nil {
			return err
		}
	}
	if missing.Empty() {
		return nil
	}
	return a.out.Read(number, missing, true)
}

// poll sends those parts that this node has in memory, and returns them. The others are to be read.
func (a *response) poll(p feed.TimeRange) (polled feed.Partitions, err error) {
	if a.session == nil {
		return feed.Partitions{}, nil
	}
	packer := a.session.packer
	packer.Begin(p.Span)
	own, err := a.session.poller.Poll(p.Partitions.Shards(), p.Mint, p.Maxt, packer.Knows, packer.Add)
	if err != nil || own == nil {
		return feed.Partitions{}, nil // Reading them shows what is wrong.
	}
	_, err = packer.Send(a.record)
	return feed.PartitionsOf(own), err
}
