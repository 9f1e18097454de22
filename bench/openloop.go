package main

import (
	"cmp"
	"context"
	"math/rand/v2"
	"regexp"
	"strconv"
	"sync"
	"time"
)

const (
	// maxInFlight is the number of unanswered requests for each server, above which further requests count as failed.
	maxInFlight = 32
	// writeTimeout is Prometheus' default for remote write.
	writeTimeout = 30 * time.Second
)

// offered has the results of an open-loop load. The samples in sent are those that were stored.
type offered struct {
	sent
	rejected int64 // samples that got a permanent error
	failed   int64 // samples that got a temporary error or no response
}

// add counts a request with a number of samples.
func (o *offered) add(samples int64, resp writeResponse, err error) {
	switch {
	case err != nil || resp.temporary():
		o.failed += samples
	case resp.code/100 == 2:
		o.samples += samples
	default:
		rejected := rejectedIn(resp.text, samples)
		o.samples, o.rejected = o.samples+samples-rejected, o.rejected+rejected
	}
}

var refusedSamples = regexp.MustCompile(`(?m)^[^;\n]*: refused (\d+) samples`)

// rejectedIn returns the number of rejected samples in an error response, which has a line for each reason. If it has
// no numbers, all samples of the request were rejected.
func rejectedIn(text []byte, samples int64) (rejected int64) {
	for _, match := range refusedSamples.FindAllSubmatch(text, -1) {
		n, _ := strconv.ParseInt(string(match[1]), 10, 64) // It only has digits.
		rejected += n
	}
	return cmp.Or(rejected, samples)
}

// offer sends each request of rec once, to a random server. The requests arrive as a Poisson process with the given
// mean interval, regardless of the responses. Latency counts from the time at which a request was due, so a server
// that stalls can't hide it by slowing down the client.
func offer(ctx context.Context, to []*server, rec *recording, interval time.Duration, rng *rand.Rand) (*offered, error) {
	var (
		all      offered
		mu       sync.Mutex
		requests sync.WaitGroup
	)
	defer requests.Wait()
	inFlight := make(chan struct{}, maxInFlight*len(to))
	due := time.Now()
	for _, q := range rec.requests {
		body, err := rec.body(q, nil)
		if err != nil {
			return nil, err
		}
		due = due.Add(time.Duration(rng.ExpFloat64() * float64(interval)))
		if !pause(ctx, time.Until(due)) {
			return nil, ctx.Err()
		}
		s, begin := to[rng.IntN(len(to))], due
		select {
		case inFlight <- struct{}{}:
		default:
			mu.Lock()
			all.failed += int64(q.samples)
			mu.Unlock()
			continue
		}
		requests.Go(func() {
			defer func() { <-inFlight }()
			ctx, cancel := context.WithTimeout(ctx, writeTimeout)
			defer cancel()
			resp, err := s.remoteWrite(ctx, body)
			took := time.Since(begin)
			mu.Lock()
			defer mu.Unlock()
			all.add(int64(q.samples), resp, err)
			all.took = append(all.took, took)
		})
	}
	requests.Wait()
	return &all, ctx.Err()
}
