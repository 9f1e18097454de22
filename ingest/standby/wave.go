package standby

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
)

// minTaskRate is the smallest share of Settings.Rate, in bytes a second, for which another node joins a wave. One node easily
// stores that much, and slower responses would only take longer.
const minTaskRate = 2 << 20

// wave is a set of small tasks for one time range of the older backlog. It runs in the background, so no round waits for it.
type wave struct {
	step   step
	tasks  []*assignment
	began  time.Time
	cancel context.CancelFunc
	done   chan struct{}
}

// continueBacklog starts the next wave if one is due, and otherwise commits the progress of the earlier ones.
func (l *leader) continueBacklog(ctx context.Context) {
	if l.wave != nil || time.Now().Before(l.nextWave) {
		return
	}
	if next, ok := l.plan.next(l.opts.Clock.Now(), l.target.Hurry); ok {
		l.startWave(ctx, next)
		return
	}
	if l.dirty {
		if err := l.commit(ctx); err != nil {
			l.endRound(ctx, err)
		}
	}
}

func (l *leader) startWave(ctx context.Context, s step) {
	tasks := onePerURL(l.team.assign(s.kind, []feed.TimeRange{s.TimeRange}, l.target))
	rate := l.peer.settings.Rate
	if s.kind == copyTask || s.kind == importTask {
		tasks = tasks[:min(int64(len(tasks)), max(rate/minTaskRate, 1))]
	}
	for _, a := range tasks {
		a.task.Rate = rate / int64(len(tasks))
		if s.kind == importTask {
			a.task.Paged, a.task.From = true, l.plan.unfinished.resumeAt(a.task.Ranges[0].Partitions)
		}
	}

	ctx, cancel := context.WithCancel(ctx)
	w := &wave{step: s, tasks: tasks, began: time.Now(), cancel: cancel, done: make(chan struct{})}
	l.wave = w
	go func() {
		defer close(w.done)
		l.team.run(ctx, tasks)
	}()
}

// onePerURL keeps the largest task for each node of the primary. Such a node gives two responses at a time, so this leaves one
// for the newest samples.
func onePerURL(tasks []*assignment) []*assignment {
	slices.SortStableFunc(tasks, func(a, b *assignment) int {
		return cmp.Compare(b.task.Ranges[0].Partitions.Len(), a.task.Ranges[0].Partitions.Len())
	})
	var kept []*assignment
	taken := map[string]bool{}
	for _, a := range tasks {
		if url := a.task.URLs[0]; !taken[url] {
			taken[url] = true
			kept = append(kept, a)
		}
	}
	return kept
}

// finishWave waits for the running wave, if there is one, and records its results.
func (l *leader) finishWave() {
	w := l.wave
	if w == nil {
		return
	}
	<-w.done
	w.cancel()
	l.wave = nil

	var bytes int64
	for _, a := range w.tasks {
		l.plan.finish(w.step, a.result, l.opts.Clock.Now())
		l.dirty = l.dirty || len(a.result.Done) > 0
		bytes += a.result.Bytes
	}

	// A throttle lets its first bytes pass at once, so many short tasks would exceed the rate.
	seconds := float64(bytes) / float64(l.peer.settings.Rate)
	l.nextWave = w.began.Add(time.Duration(seconds * float64(time.Second)))

	_, l.waveErr = l.team.review(w.tasks)
	if l.waveErr != nil {
		l.nextWave = time.Now().Add(min(retryAfter, l.peer.settings.Every))
	}
}

// cancelWave ends the running wave, if there is one, and ignores its results.
func (l *leader) cancelWave() {
	if l.wave != nil {
		l.wave.cancel()
		<-l.wave.done
		l.wave = nil
	}
}
