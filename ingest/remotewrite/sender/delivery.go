package sender

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/ingest/remotewrite/sender/client"
	"github.com/barograph-db/barograph/storage/series"
)

// stallTimeout is the time without a response after which a failed attempt ends the task. The leader then plans it again,
// possibly for another node, and its samples leave the memory meanwhile.
const stallTimeout = 15 * time.Second

// certainty says whether the receiver may already have a sample. The samples of a series pass through these in order.
type certainty int

const (
	doubtful certainty = iota
	fresh
)

// delivery sends the batches of a task.
type delivery struct {
	to    *destination
	task  task
	now   int64 // at the start
	abort context.CancelCauseFunc
	// dropSettled is that of the worker.
	dropSettled func(context.Context, []run) []run
	// responded is the time of the last response or read, in ns since began.
	began     time.Time
	responded atomic.Int64
	// probe is set if the receiver may be down. One request then goes ahead of the others.
	probe bool
	// unanswered is set if a request that has failed may have been applied.
	unanswered atomic.Bool

	// divisionTime is how long this task has divided refused requests.
	divisionTime time.Duration
	// held has the series of the batch whose doubts are left for a later task, and waiting the partitions of all such series.
	held    map[*known]bool
	waiting feed.Partitions
}

func newDelivery(to *destination, t task, now int64, abort context.CancelCauseFunc) *delivery {
	return &delivery{to: to, task: t, now: now, abort: abort, began: time.Now(), probe: to.memory.failed}
}

func (d *delivery) progress() { d.responded.Store(int64(time.Since(d.began))) }

// failed is called after an attempt has failed.
func (d *delivery) failed(err error) {
	if time.Since(d.began)-time.Duration(d.responded.Load()) >= stallTimeout {
		d.abort(err)
	}
}

// deliver sends runs, which are sorted by partition, and advances the last timestamps of their series. It consumes the runs.
// They go out in waves that have at most one run of each series, so that the requests of a wave may be sent in any order. The
// argument wave is scratch space.
func (d *delivery) deliver(ctx context.Context, runs, wave []run) error {
	d.progress()
	d.held = map[*known]bool{}

	// A backfill may have added far older samples. If the receiver refuses them for their age, that must not cost current ones.
	var backfilled []run
	for i := range runs {
		r := &runs[i]
		if n := r.countUpTo(d.task.Mint - maxRange); n > 0 {
			backfilled = append(backfilled, r.cut(n))
		}
	}
	if err := d.sendWaves(ctx, backfilled, wave); err != nil {
		return err
	}
	return d.sendWaves(ctx, runs, wave)
}

func (d *delivery) sendWaves(ctx context.Context, runs, wave []run) error {
	limit := d.to.Config.Queue.MaxSamplesPerSend
	for c := doubtful; c <= fresh; c++ {
		for {
			wave = wave[:0]
			for i := range runs {
				r := &runs[i]
				if n := d.count(r, c); n > 0 {
					wave = append(wave, r.cut(min(n, limit)))
				}
			}
			if len(wave) == 0 {
				break
			}
			refused, err := d.sendAll(ctx, pack(wave, limit, c == doubtful), c)
			if err == nil && len(refused) > 0 {
				err = d.separate(ctx, d.dropSettled(ctx, refused))
			}
			if err != nil {
				return cmp.Or(context.Cause(ctx), err)
			}
		}
	}
	return nil
}

// count returns how many of a run's first samples have a certainty, if none has a lower one.
func (d *delivery) count(r *run, c certainty) int {
	if len(d.held) > 0 && d.held[r.known] {
		return 0
	}
	if c == fresh {
		return len(r.samples)
	}
	return r.countUpTo(d.to.memory.parts[r.part()].doubtful)
}

// countUpTo returns the number of samples up to a time.
func (r *run) countUpTo(until int64) int {
	n := 0
	for n < len(r.samples) && r.samples[n].T <= until {
		n++
	}
	return n
}

// cut removes the first n samples from the run, and returns them. The exemplars go with the last samples.
func (r *run) cut(n int) run {
	first := *r
	if first.samples, r.samples = r.samples[:n], r.samples[n:]; len(r.samples) > 0 {
		first.exemplars = nil
	}
	return first
}

// pack divides runs into requests of at most limit samples. A partition is split only if it exceeds the limit, and then always at
// the same series. With apart, a request has only one partition.
func pack(runs []run, limit int, apart bool) (requests [][]run) {
	from, size := 0, 0
	end := func(at int) {
		if at > from {
			requests = append(requests, runs[from:at])
		}
		from, size = at, 0
	}
	for i := 0; i < len(runs); {
		next, samples := i, 0
		for ; next < len(runs) && runs[next].part() == runs[i].part(); next++ {
			samples += len(runs[next].samples)
		}
		if apart || size+samples > limit {
			end(i)
		}
		for ; i < next; i++ {
			if size+len(runs[i].samples) > limit {
				end(i)
			}
			size += len(runs[i].samples)
		}
	}
	end(len(runs))
	return requests
}

// sendAll sends requests concurrently. It returns the runs that the receiver may have refused because of other samples.
func (d *delivery) sendAll(ctx context.Context, requests [][]run, c certainty) (refused []run, err error) {
	var mu sync.Mutex
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(d.to.Config.Queue.MaxShards)
	for _, request := range requests {
		send := func() error {
			refusal, err := d.send(ctx, request, c)
			if refusal != nil {
				mu.Lock()
				defer mu.Unlock()
				refused = append(refused, request...)
			}
			return err
		}
		if !d.probe {
			all.Go(send)
		} else if err := send(); err != nil {
			return nil, cmp.Or(all.Wait(), err)
		}
		d.probe = false
	}
	err = all.Wait()
	return refused, err
}

// send sends one request, and records its samples as sent or dropped. If a request with several samples is refused as a whole,
// possibly because of repeats, it records nothing, and returns the response.
func (d *delivery) send(ctx context.Context, runs []run, c certainty) (refusal *client.Result, err error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	response, err := d.to.client.Send(ctx, func(yield func(client.Run) bool) {
		for _, r := range runs {
			next := client.Run{Series: r.prepared, Samples: r.samples, Exemplars: r.exemplars}
			if m := &d.to.memory.metadata; m.families != nil {
				next.Metadata = m.of(r.prepared.Name())
			}
			if !yield(next) {
				return
			}
		}
	})
	if response.Repeated {
		d.unanswered.Store(true)
	}
	if err != nil {
		return nil, err
	}
	d.progress()
	several := len(runs) > 1 || len(runs[0].samples) > 1
	if response.Atomic && several && (c == doubtful || response.Repeated && response.Conflict) {
		return &response, nil
	}
	d.to.counts.sent.Add(float64(response.Written))
	d.to.counts.unsupported.Add(float64(response.Omitted))
	if response.Rejection != nil {
		d.drop(runs, c, response)
	}
	d.settle(runs)
	return nil, nil
}

// drop counts the samples of runs that a response has refused. They are lost, unless they may have been sent before and the
// receiver objects to their order, for which no sample from the future can be to blame.
func (d *delivery) drop(runs []run, c certainty, response client.Result) {
	samples, repeats := -response.Written-response.Omitted, 0
	for _, r := range runs {
		samples += len(r.samples)
		sent := response.Repeated || c == doubtful && d.unanswered.Load() || r.samples[0].T <= d.to.memory.parts[r.part()].attempted
		if sent && response.Conflict && r.samples[0].T > d.task.Future {
			repeats += len(r.samples)
		}
	}
	samples = max(samples, 0)
	repeats = min(repeats, samples)
	d.to.counts.repeated.Add(float64(repeats))
	d.to.rejected(samples-repeats, response.Rejection)
}

// settle advances the last timestamps of runs.
func (d *delivery) settle(runs []run) {
	for _, r := range runs {
		last := r.last()
		if last > d.now && r.skipped.Maxt < d.now {
			i := slices.IndexFunc(r.samples, func(s client.Sample) bool { return s.T > d.now })
			previous := max(r.sample, min(d.to.memory.parts[r.part()].doubtful, d.now))
			if i > 0 {
				previous = r.samples[i-1].T
			}
			r.skipped = series.Span{Mint: previous + 1, Maxt: r.samples[i].T - 1}
		}
		r.sample = last
		if n := len(r.exemplars); n > 0 {
			r.exemplar = r.exemplars[n-1].T
		}
	}
}
