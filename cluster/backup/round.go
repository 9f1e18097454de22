package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// recent is how long before the previous round the older times end.
	recent = 10 * minute
	// olderBudget is how long a round copies older times before it writes a manifest.
	olderBudget = time.Minute
	// doubtBudget is how long a requested round compares and consolidates.
	doubtBudget = 5 * time.Second
	// taskBudget is the budget of a task in a round. In the background, a task ends after one segment.
	taskBudget = 10 * time.Second
	// comparePause and consolidatePause, multiplied by the duration of a step in the background, are the pause after it.
	comparePause     = 9
	consolidatePause = 1
	// maxTrusted bounds session.trusted. Beginning again only costs some downloads.
	maxTrusted = 100_000
)

var (
	// errIncomplete marks the error of a round that has written a manifest.
	errIncomplete = errors.New("the backup is incomplete")
	errPostponed  = errors.New("too few replicas of some shards are available")
)

func (s *session) calendar() calendar {
	cal := calendar{now: s.now(), retention: s.opts.Retention()}
	cal.reached, _ = s.reached(cal.now)
	return cal
}

// round copies what has changed, and writes a manifest. Without an error, it may still have left older times for the next round.
// request is nil unless an operator waits for it.
//
// A round can fail in two ways. An error, such as an unusable bucket, ends it at once. A problem, such as samples that can't be read,
// only makes the backup incomplete: the round still writes a manifest for what it has copied, and then returns errIncomplete.
func (s *session) round(ctx context.Context, interval time.Duration, request *Request) error {
	s.recordVotes()
	s.uploaded, s.warned, s.repeats = 0, false, 0

	// The losses are noted before anything is copied, since samples that are filled in during this round are copied only by the next.
	lacked := s.opts.Store.Losses()

	// Add the changes since the last round to the backlog, and copy it.
	postponed, err := s.begin(ctx, request)
	if err != nil {
		return err
	}
	problem, err := s.copyChanges(ctx, interval)
	if err != nil {
		return err
	}

	// Comparisons normally run in the background, but an operator who asks for a backup gets some of them at once.
	if request != nil {
		if err := s.checkDoubts(ctx); err != nil {
			return err
		}
	}

	m := archive.Manifest{CompleteAt: s.checkpoint.CompleteAt, Missing: uncopied(s.cursor), Coverage: lacked.Merge(s.opts.Store.Losses())}
	m.Drill = s.opts.Drill != nil && s.opts.Drill()
	if s.opts.Followed != nil {
		m.Followed = s.opts.Followed()
	}

	// Only the first problem with the samples is reported. Whether the bucket has lost some for good is known only once all are copied.
	switch {
	case problem != nil:
	case postponed:
		problem = errPostponed
	case len(m.Missing) == 0:
		problem = s.irreplaceable()
	}

	// If the catalog can't be read, the backup keeps the previous one. Its deletions are updated in either case.
	c, err := s.opts.Catalog(ctx)
	if err != nil {
		problem = errors.Join(problem, fmt.Errorf("read rules, pushed groups and metadata: %w", err))
		c = new(*s.catalog)
	}
	c.Deletions, m.Deleted = s.deletions()
	c.Deletions = s.contents.deletions(s.catalog.Deletions, c.Deletions, s.calendar().reached-s.keep().Milliseconds())

	// Write the manifest. An incomplete one keeps the time of the last complete backup.
	m.Complete = problem == nil && len(m.Missing) == 0
	if m.Complete {
		m.CompleteAt = s.cursor.At
	}
	if err := s.commit(ctx, m, c, request != nil && request.ResolveFork); err != nil {
		return err
	}
	if problem != nil {
		return fmt.Errorf("%w: %w", errIncomplete, problem)
	}

	// The operator may restore at once, and a restore finds only the backups that are listed.
	if request != nil {
		_, err = s.manifests(ctx)
	}
	return err
}

// begin adds the changes since the last round to the backlog, and reports whether some could not be learned yet.
func (s *session) begin(ctx context.Context, request *Request) (postponed bool, err error) {
	if err := findManifest(ctx, s.archive, s.checkpoint.Manifest); err != nil { // The bucket may have been emptied, or the directory unmounted.
		return false, fmt.Errorf("read the last manifest: %w", err)
	}
	if request != nil || s.audited.IsZero() || time.Since(s.audited) >= auditInterval {
		if err := s.audit(ctx, request != nil && request.StartOver); err != nil {
			return false, err
		}
	}
	cal := s.calendar()
	s.checkpoint.Reached = cal.reached
	n := news{first: func() int64 {
		if t := s.opts.Changes.First(ctx); t != math.MinInt64 {
			return t
		}
		return series.MonthOf(cal.now - s.opts.Retention().Longest.Milliseconds()).Mint
	}}
	if n.Report, err = s.opts.Changes.Report(ctx, s.cursor.Stamp); err != nil {
		return false, fmt.Errorf("ask the nodes for their changes: %w", err)
	}
	if len(n.Changed) > 0 && len(s.opts.Peers.Placement().Nodes) > 1 && !backoff.Sleep(ctx, feed.SettleTime) {
		return false, ctx.Err()
	}

	lost := s.pruner.takeLost()
	s.rewrite(func(key string) bool { return lost[key] })
	if n.Unknown || len(s.trusted) > maxTrusted {
		clear(s.trusted)
	}
	maps.DeleteFunc(s.unshared, func(id placement.NodeID, _ bool) bool { return !s.opts.Peers.Alive(id) })
	n.lost, s.lost = s.lost, nil
	n.Changed = append(n.Changed, skipped(s.cursor.At, cal.now)...)
	s.cursor = s.contents.learn(s.cursor, n, cal)
	s.todo = s.cursor
	clear(s.failed)
	return n.Postponed, nil
}

// copyChanges copies all new times, and older ones for a limited time. problem says why some could not be read.
func (s *session) copyChanges(ctx context.Context, interval time.Duration) (problem, err error) {
	var end time.Time
	for {
		j, ok := s.contents.nextChange(s.todo.Backlog, s.calendar())
		if !ok {
			return problem, nil
		}
		if j.Maxt < s.cursor.At-interval.Milliseconds()-recent {
			if end.IsZero() {
				end = time.Now().Add(olderBudget)
			} else if time.Now().After(end) {
				return problem, nil
			}
		}
		period, _ := s.contents.period(j.Maxt, s.calendar())
		if _, ok := s.missingIn(period); ok { // An increment would leave the segment in place.
			j.Span, j.replace = period, true
		}
		o, err := s.run(ctx, j, taskBudget)
		if err != nil {
			return nil, err
		}
		if problem == nil {
			problem = o.unreadable
		}
	}
}

// checkDoubts compares and consolidates the periods that are in doubt, for at most doubtBudget, and only while no change is uncopied.
func (s *session) checkDoubts(ctx context.Context) error {
	end := time.Now().Add(doubtBudget)
	for len(uncopied(s.cursor)) == 0 && time.Now().Before(end) {
		j, ok := s.contents.nextDoubt(s.todo, s.calendar(), false)
		if !ok {
			break
		}
		if _, err := s.run(ctx, j, time.Until(end)); err != nil {
			return err
		}
	}
	return nil
}

// step does a little work in the background, and returns the pause that must follow. It returns false if there is none to do.
func (s *session) step(ctx context.Context) (pause time.Duration, worked bool, err error) {
	j, ok := s.contents.nextDoubt(s.todo, s.calendar(), true)
	if !ok {
		return 0, false, nil
	}
	begun := time.Now()
	o, err := s.run(ctx, j, 0)
	if o.unreadable != nil {
		s.opts.Logger.Debug("Could not compare some samples with the backup; retrying after the next round", "err", o.unreadable)
	}
	if o.consolidated {
		return consolidatePause * time.Since(begun), true, err
	}
	return comparePause * time.Since(begun), true, err
}

// outcome describes one batch of tasks.
type outcome struct {
	// unreadable says why some partitions could not be read.
	unreadable error
	// consolidated is set if a period was uploaded without a comparison.
	consolidated bool
}

// run has each node carry out one task of a job. If another node fails, its work goes to the remaining ones. If this node
// does, the bucket is unusable, and that is the error.
func (s *session) run(ctx context.Context, j job, budget time.Duration) (o outcome, err error) {
	p := s.opts.Peers
	deletions, deleted := s.deletions()
	deletions = merged(s.catalog.Deletions, deletions)
	tasks := s.contents.assign(j, workers{
		placement: p.Placement(), self: p.Self(), usable: func(id placement.NodeID) bool { return p.Alive(id) && !s.failed[id] },
	})
	cal := s.calendar()
	for id, t := range tasks {
		t.Budget, t.Manifest, t.Time, t.Reached, t.Deleted = budget, s.checkpoint.Manifest, cal.now, cal.reached, deleted
		if t.Replace {
			s.contents.expect(&t, deletions, s.opts.Corrections(), s.trusted)
		}
		tasks[id] = t
	}
	send := func(ctx context.Context, id placement.NodeID) (result, error) { return s.send(ctx, id, tasks[id]) }
	repeat := sync.OnceValue(func() bool { return s.mustRepeat(ctx, deleted) })
	for _, r := range peers.AskAll(ctx, slices.Collect(maps.Keys(tasks)), send) {
		t := tasks[r.Node]
		switch {
		case r.Err == nil && findsNewLoss(t, r.Value) && repeat(): // The task stays in the backlog.
		case r.Err != nil && (r.Node == p.Self() || ctx.Err() != nil):
			err = r.Err
		case r.Err != nil:
			if s.failed[r.Node] = true; strings.Contains(r.Err.Error(), errNotShared.Error()) {
				s.unshared[r.Node] = true
			}
			s.metrics.failedTasks.Inc()
			s.opts.Logger.Warn("A node could not upload its share of the backup; other nodes take over", "node", peers.Name(p, r.Node), "err", r.Err)
		default:
			delete(s.unshared, r.Node)
			s.record(t, r.Value)
			o.consolidated = o.consolidated || t.Have == nil && len(r.Value.Segments) > 0
			if !r.Value.Unreadable.Empty() {
				o.unreadable = fmt.Errorf("read the samples from %s to %s: %s", formatTime(t.Mint), formatTime(t.Maxt+1), r.Value.Why)
			}
		}
	}
	return o, err
}

// record adds the result of a task to the next manifest.
func (s *session) record(t task, r result) {
	s.contents.apply(t, r)
	if len(r.Short) > 0 && t.Maxt >= t.Time-s.opts.Retention().Longest.Milliseconds() {
		s.metrics.shortfalls.Inc()
		if !s.warned {
			s.warned = true
			s.opts.Logger.Warn("The cluster lacks samples that its backup has; the backup keeps them, so that they can be restored",
				"from", formatTime(t.Mint), "to", formatTime(t.Maxt+1))
		}
	}
	done := feed.TimeRange{Span: t.Span(), Partitions: r.Done}
	s.cursor, s.todo = s.cursor.Done(done), s.todo.Done(feed.TimeRange{Span: t.Span(), Partitions: r.Done.With(r.Unreadable)})
	if period, settled := s.contents.period(t.Mint, s.calendar()); settled && !t.Replace {
		// Samples may have been removed, which an increment can't express.
		done.Span = period
		s.cursor, s.todo = s.cursor.Recheck(done), s.todo.Recheck(done)
	}
	for _, seg := range r.Segments {
		s.trusted[seg.Objects[0].Key] = true
		for _, o := range seg.Objects {
			s.uploaded += o.Size
			delete(s.missing, o.Key)
		}
	}
}

func formatTime(t int64) string { return time.UnixMilli(t).UTC().Format(time.RFC3339) }
