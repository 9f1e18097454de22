package coveragetest

import (
	"context"
	"fmt"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/prometheus/prompb"

	"github.com/barograph-db/barograph/cmd/barograph/cli/apiclient"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/backfill"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/compare"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/export"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/coverage"
)

func allowingMissing(read func(reading) outcome) func(reading) outcome {
	return func(r reading) outcome {
		r.allowMissing = true
		return read(r)
	}
}

// server returns the URL of the node, with a path.
func (r reading) server(path string) *url.URL {
	return &url.URL{Scheme: "http", Host: strings.TrimPrefix(r.node.url, "http://"), Path: path}
}

// refusal matches the messages of commands about an incomplete response, and about a server that refuses to give one.
var refusal = regexp.MustCompile(`the server lacks samples|the response may be incomplete|status 503|503 Service Unavailable|unavailable: `)

func classifyFailure(message string) outcome {
	if refusal.MatchString(message) {
		return fails
	}
	return unexpected("fails for another reason: %s", message)
}

func (r reading) backfill() outcome {
	r.local = true
	sources, err := rules.File([]byte("groups: [{name: g, interval: 1m, rules: [{record: filled, expr: sum(some)}]}]"), rules.Options{})
	if err != nil {
		return unexpected("%v", err)
	}
	group, err := rules.Parse("", sources[0], rules.Options{})
	if err != nil {
		return unexpected("%v", err)
	}

	// The result is not sent to the node, where it would change the day that the others read.
	written := 0
	job := backfill.New(backfill.Options{
		Client: &apiclient.Client{URL: r.server(""), HTTP: r.opts.Client}, Groups: []*rules.Group{group},
		From: r.old.UnixMilli(), To: r.old.Add(time.Minute).UnixMilli(), Window: time.Hour, AllowMissing: r.allowMissing,
		Write: func(_ context.Context, all []prompb.TimeSeries) (bool, error) {
			for _, s := range all {
				written += int(s.Samples[0].Value)
			}
			return false, nil
		},
		Progress: func(int64) {}, Warn: func(string) {}, Note: func(string) {},
	})

	_, err = job.Run(r.t.Context())
	switch {
	case err == nil:
		return r.classify(written, job.Coverage())
	case written > 0:
		return unexpected("stores a result, and then fails: %v", err)
	}
	return classifyFailure(err.Error())
}

var exportedSamples = regexp.MustCompile(`Blocks: \d+, samples: (\d+)`)

func (r reading) export() outcome {
	r.local = true
	var out strings.Builder
	err := export.Run(r.t.Context(), export.Options{
		Dir: r.t.TempDir(), URL: r.server(""), Client: r.opts.Client, Out: &out,
		Selectors: []string{"some"}, End: r.old.Add(day), AllowMissing: r.allowMissing,
		Retry: backoff.Policy{Initial: time.Millisecond, Max: time.Millisecond},
	})
	if err != nil {
		return classifyFailure(err.Error())
	}

	match := exportedSamples.FindStringSubmatch(out.String())
	if match == nil {
		return unexpected("prints %s", &out)
	}
	samples, _ := strconv.Atoi(match[1]) // They are digits.
	return r.classify(samples, coverage.FromWarnings(strings.Split(out.String(), "\n")...))
}

// compare compares the node with itself under another URL, so the samples never differ.
func (r reading) compare() outcome {
	source, target := r.server("/prometheus"), r.server("")
	if r.global {
		source, target = r.server("/region/home,far"), r.server("/region/all")
	}

	var out strings.Builder
	summary, err := compare.Run(r.t.Context(), compare.Options{
		Source:    compare.Server{URL: source, Client: r.opts.Client},
		Barograph: compare.Server{URL: target, Client: r.opts.Client},
		Start:     r.old.Add(-time.Hour), End: r.old.Add(time.Hour),
	}, compare.NewTextPrinter(&out))
	if err != nil || !summary.Agree {
		return classifyFailure(fmt.Sprint(out.String(), err))
	}
	return r.classify(int(summary.Source.Samples), coverage.Coverage{})
}
