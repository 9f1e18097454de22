package node

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// monthSending is the destination of a month's remote write, with the clients whose samples must all reach it. The samples of the
// other clients are sent too, but they are out of order, so the receiver need not get them.
type monthSending struct {
	receiver *strictReceiver

	writing   []*orderlyClient
	unchecked []*orderlyClient // These have stopped.
	cancel    context.CancelFunc
	running   sync.WaitGroup
}

// config returns the section remote_write. If the site were an external label, an empty file would change the identity of all alerts.
func (s *monthSending) config() string {
	const addSite = "{target_label: site, replacement: sim}"
	return fmt.Sprintf("remote_write: [{name: central, url: %q, send_native_histograms: true, write_relabel_configs: [%s]}]", s.receiver.url, addSite)
}

// startOrderlyClients starts a punctual and a lagging client, with new series. They share their timestamps, so each late write
// makes a time due again of which most samples have been sent.
func (m *month) startOrderlyClients() {
	const interval = 15 * time.Second
	first := time.Now().Add(time.Second)
	s := &m.sending
	s.writing = []*orderlyClient{
		{metric: uniqueName("punctual"), series: 8, interval: interval, next: first},
		{metric: uniqueName("lagging"), series: 4, interval: interval, next: first, lag: 2 * interval, asText: true},
	}

	ctx, cancel := context.WithCancel(context.Background())
	s.cancel = cancel
	for _, c := range s.writing {
		s.running.Go(func() { c.run(ctx, m.fleet, func() []*simNode { return *m.load.targets.Load() }) })
	}
}

func (m *month) stopOrderlyClients() {
	s := &m.sending
	s.cancel()
	s.running.Wait()
	s.unchecked = append(s.unchecked, s.writing...)
	s.writing = nil
}

// checkSent waits until the receiver has each acknowledged sample of the clients that have stopped. It always responds, and the
// load is small, so even a loss that the cluster reports is a failure.
func (m *month) checkSent() {
	for _, c := range m.sending.unchecked {
		if c.acked > 0 { // A step may be shorter than the lag.
			m.sending.receiver.await(c, m.began)
		}
	}
	m.sending.unchecked = nil
	m.abortIfWrong()
}
