package main

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"
)

const (
	// panelTimeout is Grafana's default.
	panelTimeout = 30 * time.Second
	// One person in leaverRatio closes the dashboard after leaverPatience.
	leaverRatio, leaverPatience = 7, 100 * time.Millisecond
	// heavyGraphs is how many graphs the heavy reader has open on each node.
	heavyGraphs = 12
	// cheapInterval is the time between two cheap queries beside them.
	cheapInterval = 100 * time.Millisecond
)

// responses counts the requests of a phase, apart from those that their readers have cancelled.
type responses struct {
	mu     sync.Mutex
	good   sent
	failed int
}

// crowdReader sends the requests of one person, as Grafana does.
type crowdReader struct {
	name      string
	nextNode  func() *server
	responses *responses
}

func (d *crowdDeployment) reader(name string, to *responses) crowdReader {
	next := func() *server { return d.nodes[int(d.turn.Add(1))%len(d.nodes)] }
	return crowdReader{name: name, nextNode: next, responses: to}
}

func (r crowdReader) ask(ctx context.Context, path string) {
	began := time.Now()
	err := r.fetch(ctx, path)

	r.responses.mu.Lock()
	defer r.responses.mu.Unlock()
	switch {
	case err == nil:
		r.responses.good.took = append(r.responses.good.took, time.Since(began))
	case ctx.Err() == nil:
		r.responses.failed++
	}
}

func (r crowdReader) fetch(ctx context.Context, path string) error {
	ctx, cancel := context.WithTimeout(ctx, panelTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+r.nextNode().addr+path, nil)
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+crowdToken)
	req.Header.Set("X-Grafana-User", r.name)
	req.Header.Set("Accept-Encoding", "gzip") // Set by hand, so that this process does not decompress.

	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("status %d", resp.StatusCode)
	}
	return nil
}

// load sends all queries of a dashboard at once.
func (r crowdReader) load(ctx context.Context, d crowdDashboard) {
	var panels sync.WaitGroup
	for _, path := range d.panels(time.Now()) {
		panels.Go(func() { r.ask(ctx, path) })
	}
	panels.Wait()
}

// arriveWithin calls visit for each person at a random time, which is the same for all deployments.
func arriveWithin(ctx context.Context, span time.Duration, people int, visit func(person int)) {
	random := rand.New(rand.NewPCG(1, 1))
	var visits sync.WaitGroup
	for person := range people {
		delay := time.Duration(random.Int64N(int64(span)))
		visits.Go(func() {
			if pause(ctx, delay) {
				visit(person)
			}
		})
	}
	visits.Wait()
}

func (d *crowdDeployment) open(ctx context.Context, r crowdRun, to *responses) {
	arriveWithin(ctx, r.refresh/6, r.people, func(person int) {
		reader, dashboard := d.reader(fmt.Sprint("person-", person), to), dashboardOf(person)
		for _, path := range dashboard.variables(time.Now()) {
			reader.ask(ctx, path)
		}

		staying, leave := context.WithCancel(ctx)
		defer leave()
		if person%leaverRatio == leaverRatio-1 {
			defer time.AfterFunc(leaverPatience, leave).Stop()
		}
		reader.load(staying, dashboard)
	})
}

// warm sends each dashboard to each node.
func (d *crowdDeployment) warm(ctx context.Context, people int) {
	dashboards := map[crowdDashboard]bool{}
	for person := range people {
		dashboards[dashboardOf(person)] = true
	}
	for _, node := range d.nodes {
		for dashboard := range dashboards {
			crowdReader{nextNode: func() *server { return node }, responses: new(responses)}.load(ctx, dashboard)
		}
	}
}

// refresh loads one dashboard at a time. So nothing is refused, and all deployments do the same work.
func (d *crowdDeployment) refresh(ctx context.Context, span time.Duration, people int, to *responses) {
	var turn sync.Mutex
	arriveWithin(ctx, span, people, func(person int) {
		turn.Lock()
		defer turn.Unlock()
		d.reader(fmt.Sprint("person-", person), to).load(ctx, dashboardOf(person))
	})
}

// besideHeavyReader sends cheap queries while another person keeps all nodes busy with graphs that take seconds each.
func (d *crowdDeployment) besideHeavyReader(ctx context.Context, span time.Duration, to *responses) {
	during, cancel := context.WithTimeout(ctx, span)
	defer cancel()
	var requests sync.WaitGroup
	defer requests.Wait()

	for _, node := range d.nodes {
		heavy := crowdReader{name: "planner", nextNode: func() *server { return node }, responses: new(responses)}
		for range heavyGraphs {
			requests.Go(func() {
				for pause(during, cheapInterval) {
					expr := fmt.Sprintf("max(quantile_over_time(%f, latency_bucket[1h]))", rand.Float64())
					heavy.ask(during, graphPath(expr, time.Now(), crowdHistory, 15*time.Second))
				}
			})
		}
	}
	for pause(during, cheapInterval) {
		requests.Go(func() { d.reader("on-call", to).ask(ctx, statPath(`memory_bytes{service="svc-0"}`, time.Now())) })
	}
}
