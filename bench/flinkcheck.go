package main

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// checkStored checks that every acknowledged push is stored. It asks the nodes in turn for a share of the families that change
// with every push.
func (l *flinkLoad) checkStored(ctx context.Context) error {
	const stride = 3
	pause(ctx, time.Second) // The third replica may lag that far.
	for _, kind := range []*clientKind{l.plan.taskManager, l.plan.agent} {
		moving := slices.DeleteFunc(slices.Clone(kind.families), func(f *clientFamily) bool { return !f.moves })
		for i := 0; i < len(moving); i += stride {
			node := l.target.processes[i/stride%len(l.target.processes)].current()
			stored, err := l.storedValues(ctx, node, kind, moving[i])
			if err != nil {
				return fmt.Errorf("count the stored pushes: %w", err)
			}
			if err := l.log.compare(kind, moving[i], stored); err != nil {
				return err
			}
		}
	}
	return nil
}

// storedValues returns for each instance how many values the series of a family have had. It counts changes instead of samples,
// because a node also repeats the last push.
func (l *flinkLoad) storedValues(ctx context.Context, s *server, kind *clientKind, f *clientFamily) (queryResult, error) {
	// A target that was short of CPU may still be catching up.
	const attempts, retryInterval = 12, 5 * time.Second
	for attempt := 1; ; attempt++ {
		now := time.Now()
		query := fmt.Sprintf("sum by (%s) (changes(%s[%.0fs]) + 1)", kind.idLabel, f.name, now.Sub(l.began).Seconds()+2)
		stored, err := askAt(ctx, s, query, now.UnixMilli())
		if err == nil || attempt == attempts || !pause(ctx, retryInterval) {
			return stored, err
		}
	}
}

// compare returns an error if an instance has fewer values of a family than were acknowledged. It may have more, since a push that
// has failed may be stored too.
func (l *pushLog) compare(kind *clientKind, f *clientFamily, stored queryResult) error {
	for instance, acked := range l.acked {
		if l.plan.kindOf(instance%l.plan.clients()) != kind {
			continue
		}
		var pushes float64
		for _, values := range stored[key(map[string]string{kind.idLabel: pusherName(instance)})] {
			pushes = values / float64(len(f.series))
		}
		if pushes < float64(acked) {
			return fmt.Errorf("%s of %s has %v of %d acknowledged pushes", f.name, pusherName(instance), pushes, acked)
		}
	}
	return nil
}

// describePeer says how many instances a peer has stored at all. Peers do not promise to store what they acknowledge, and one that
// drops pushes would otherwise just look cheap.
func (l *flinkLoad) describePeer(ctx context.Context) (string, error) {
	reader := l.target.processes[len(l.target.processes)-1].current()
	if reader.name == "victoria-metrics" {
		if err := forceFlush(ctx, reader); err != nil {
			return "", err
		}
		pause(ctx, time.Second)
	} else {
		pause(ctx, l.plan.interval) // Prometheus has yet to scrape the last pushes.
	}

	var found, acked int
	for _, kind := range []*clientKind{l.plan.taskManager, l.plan.agent} {
		stored, err := l.storedValues(ctx, reader, kind, kind.families[0])
		if err != nil {
			return fmt.Sprintf("A query at the end failed: %v.", err), nil
		}
		found += len(stored)
	}
	for _, pushes := range l.log.acked {
		acked += min(pushes, 1)
	}
	return fmt.Sprintf("A query at the end found %d of the %d instances whose pushes it accepted.", found, acked), nil
}
