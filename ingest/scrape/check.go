package scrape

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/prometheus/discovery/targetgroup"

	"github.com/barograph-db/barograph/cluster/discover"
	"github.com/barograph-db/barograph/ingest/scrape/job"
)

const (
	checkTimeout     = 40 * time.Second
	checkConcurrency = 128
	// A discovery has discoveryTimeout in all. Some send their first results in pieces, so it ends only after discoveryQuiet.
	discoveryTimeout = 10 * time.Second
	discoveryQuiet   = time.Second
)

// CheckTargets sends one request to each target of some jobs, and stores nothing. It returns a sentence for each job that could
// not be scraped completely. Targets for which skip returns true are left out.
func CheckTargets(ctx context.Context, opts Options, jobs []*job.Config, skip func(*job.Target) bool) []string {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()

	turns := make(chan struct{}, checkConcurrency)
	findings := make([]string, len(jobs))
	var running sync.WaitGroup
	for i, c := range jobs {
		running.Go(func() {
			targets, err := discoverOnce(ctx, &opts, c)
			if err == nil {
				err = tryTargets(ctx, &opts, c, slices.DeleteFunc(targets, skip), turns)
			}
			if err != nil {
				findings[i] = fmt.Sprintf("Scrape job %q: %v.", c.JobName, err)
			}
		})
	}
	running.Wait()
	return slices.DeleteFunc(findings, func(text string) bool { return text == "" })
}

// discoverOnce returns the present targets of a job.
func discoverOnce(ctx context.Context, o *Options, c *job.Config) ([]*job.Target, error) {
	ctx, cancel := context.WithTimeout(ctx, discoveryTimeout)
	defer cancel()

	found := make([][]*targetgroup.Group, len(c.Discovery))
	var running sync.WaitGroup
	for i, config := range c.Discovery {
		running.Go(func() {
			ctx, stop := context.WithCancel(ctx)
			defer stop()
			quiet := time.AfterFunc(discoveryTimeout, stop)
			defer quiet.Stop()

			groups := discover.Groups{}
			d := discover.New(config, discover.Options{Set: c.JobName, UserAgent: o.UserAgent, Dial: o.Dial, Logger: o.Logger, Metrics: o.Discovery})
			discover.Run(ctx, d, func(update []*targetgroup.Group) {
				groups.Update(update)
				quiet.Reset(discoveryQuiet)
			})
			found[i] = groups.Sorted()
		})
	}
	running.Wait()

	active, dropped, errs := c.Targets(slices.Concat(found...))
	if len(errs) > 0 {
		return nil, errs[0]
	}
	if len(active)+len(dropped) == 0 && len(c.Discovery) > 0 {
		return nil, errors.New("its service discovery finds no targets from this node")
	}
	return active, nil
}

// tryTargets returns an error that counts the targets that fail, and names the first one.
func tryTargets(ctx context.Context, o *Options, c *job.Config, targets []*job.Target, turns chan struct{}) error {
	clients, err := newClient(o, c)
	if err != nil {
		return err
	}
	defer clients.close()

	errs := make([]error, len(targets))
	var running sync.WaitGroup
	for i, t := range targets {
		client, req, err := clients.of(t)
		if err != nil {
			errs[i] = err
			continue
		}
		turns <- struct{}{}
		running.Go(func() {
			errs[i] = tryTarget(ctx, client, req, t)
			<-turns
		})
	}
	running.Wait()

	errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil })
	if len(errs) == 0 {
		return nil
	}
	return fmt.Errorf("%d of %d targets cannot be scraped from this node, for example: %w", len(errs), len(targets), errs[0])
}

func tryTarget(ctx context.Context, client *http.Client, req *http.Request, t *job.Target) error {
	ctx, cancel := context.WithTimeout(ctx, t.Timeout)
	defer cancel()

	resp, err := client.Do(req.WithContext(ctx))
	if err != nil {
		return t.Config.Redactor().Error(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s answers %s", t, resp.Status)
	}
	return nil
}
