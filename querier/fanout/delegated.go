package fanout

import (
	"context"

	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/plan"
)

// delegated asks a replica to merge the sources of a part. There is only one attempt. If it fails, or if it is slow and
// the part could be read without one of its nodes, the outcome has neither a value nor an error. The caller then reads
// the sources itself, with the usual retries and hedges.
func (a *fanoutCall[T]) delegated(ctx context.Context, part plan.Part) Outcome[T] {
	r := &race[T]{fanoutCall: a, part: part, results: make(chan result[T], 1)}
	defer r.stop()
	slow := stoppedTimer()
	defer slow.Stop()
	r.launch(ctx, a.plan, []plan.Part{part}, false)
	for asked := r.tries[0].asked; ; {
		select {
		case <-asked:
			asked = nil
			slow.Reset(a.fanout.delays.of(a.method) + a.fanout.opts.MaxHedge)
		case <-slow.C:
			if !a.plan.Replaceable(part) {
				continue
			}
			if a.fanout.delays.allow() {
				a.fanout.metrics.delegated.WithLabelValues("slow").Inc()
				return Outcome[T]{Part: part}
			}
			slow.Reset(a.fanout.opts.MaxHedge)
		case res := <-r.results:
			r.running--
			if res.err == nil {
				a.fanout.metrics.delegated.WithLabelValues("merged").Inc()
				res.try.accept()
				return Outcome[T]{Part: part, Values: res.values, try: res.try}
			}
			a.fanout.metrics.delegated.WithLabelValues("failed").Inc()
			if res.final {
				return Outcome[T]{Part: part, Err: res.err}
			}
			return Outcome[T]{Part: part}
		}
	}
}

// sourcesOf converts the sources of a part for its node.
func sourcesOf(part plan.Part) []leaf.Source {
	var sources []leaf.Source
	for _, s := range part.Sources {
		sources = append(sources, leaf.Source{Node: s.Node.ID, Shards: s.Shards, Mint: s.Mint, Maxt: s.Maxt, Gaps: s.Gaps})
	}
	return sources
}
