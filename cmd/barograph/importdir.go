package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kingpin/v2"
	v1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/cli/apiclient"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/dirimport"
	"github.com/barograph-db/barograph/storage/base/httpretry"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

// warningPause is the time to read a warning on a terminal, and to press Ctrl-C.
const warningPause = 15 * time.Second

// dirFlags are the flags of import that apply to data directories, and mostly to running servers too.
type dirFlags struct {
	drop                       []string
	start, end, resume         string
	tenantLabel                string
	keepBounds, samplesOnly    bool
	exportLabels, mergeSources bool
}

func (f *dirFlags) register(clause *kingpin.CmdClause) {
	clause.Flag("drop-label", "For directories and URLs: label to remove from every series. Series that become identical are merged. Can be repeated.").
		PlaceHolder("NAME").StringsVar(&f.drop)
	clause.Flag("tenant-label", "For Mimir and Cortex buckets: label that gets the tenant of each block.").PlaceHolder("NAME").StringVar(&f.tenantLabel)
	clause.Flag("export-labels", "For Thanos buckets: let external labels replace those of a series, and keep these with the prefix exported_.").
		BoolVar(&f.exportLabels)
	clause.Flag("merge-sources", "For directories: merge identical series of different tenants or servers.").BoolVar(&f.mergeSources)
	clause.Flag("keep-bounds", "For Prometheus directories and URLs: keep the values of le and quantile as they are, instead of spelling them as the server does.").
		BoolVar(&f.keepBounds)
	clause.Flag("start", "For directories and URLs: import only samples from this time on (RFC 3339, Unix seconds, or like -1h).").PlaceHolder("TIME").StringVar(&f.start)
	clause.Flag("end", "For directories and URLs: import only samples up to this time (RFC 3339, Unix seconds, or like -1h).").PlaceHolder("TIME").StringVar(&f.end)
	clause.Flag("resume", "For directories and URLs: continue an interrupted import, at the time that it printed.").PlaceHolder("TIME").StringVar(&f.resume)
	clause.Flag("samples-only", "For snapshots: leave out rule groups and pushed groups.").BoolVar(&f.samplesOnly)
}

// used returns the name of a flag that is set, or "".
func (f *dirFlags) used() string {
	return firstSet([]namedFlag{
		{"drop-label", len(f.drop) > 0},
		{"tenant-label", f.tenantLabel != ""},
		{"export-labels", f.exportLabels},
		{"merge-sources", f.mergeSources},
		{"keep-bounds", f.keepBounds},
		{"start", f.start != ""},
		{"end", f.end != ""},
		{"resume", f.resume != ""},
		{"samples-only", f.samplesOnly},
	})
}

// usedWithoutURL returns the name of a flag that is set and means nothing for a running server, or "".
func (f *dirFlags) usedWithoutURL() string {
	return firstSet([]namedFlag{
		{"tenant-label", f.tenantLabel != ""}, {"export-labels", f.exportLabels}, {"merge-sources", f.mergeSources}, {"samples-only", f.samplesOnly},
	})
}

type namedFlag struct {
	name string
	set  bool
}

func firstSet(flags []namedFlag) string {
	for _, flag := range flags {
		if flag.set {
			return flag.name
		}
	}
	return ""
}

// options validates the flags, including the values of --label.
func (f *dirFlags) options(extra []string) (o dirimport.Options, err error) {
	o.DropLabels, o.KeepBounds, o.SamplesOnly = f.drop, f.keepBounds, f.samplesOnly
	if err := cli.CheckDroppedLabels(f.drop); err != nil {
		return o, err
	}
	o.TenantLabel, o.ExportLabels, o.MergeSources = f.tenantLabel, f.exportLabels, f.mergeSources
	if name := f.tenantLabel; name != "" {
		overrides := func(l string) bool { return strings.HasPrefix(l, name+"=") }
		switch {
		case !model.UTF8Validation.IsValidLabelName(name) || strings.HasPrefix(name, model.ReservedLabelPrefix) || strings.ContainsAny(name, "=,"):
			return o, fmt.Errorf("--tenant-label: %q is not a label name, or is reserved", name)
		case slices.Contains(f.drop, name) || slices.ContainsFunc(extra, overrides):
			return o, fmt.Errorf("--tenant-label: %q must not also be dropped or set", name)
		}
	}
	if o.Labels, err = cli.ParseAddedLabels(extra); err != nil {
		return o, err
	}

	var span series.Span
	if span.Mint, err = cli.ParseMillis("start", f.start, math.MinInt64); err != nil {
		return o, err
	}
	if span.Maxt, err = cli.ParseMillis("end", f.end, math.MaxInt64); err != nil {
		return o, err
	}
	resume, err := cli.ParseMillis("resume", f.resume, 0)
	if err != nil {
		return o, err
	}
	if span.Mint > span.Maxt {
		return o, errors.New("--start is after --end")
	}
	if span != series.Always() {
		o.Span = &span
	}
	if f.resume != "" {
		o.Resume = &resume
	}
	return o, nil
}

// importDirs sends the data directories of Barograph or Prometheus in opts.Paths, or the samples of opts.Source.
func importDirs(s cli.Streams, t *cli.Target, opts dirimport.Options) error {
	node, err := newRulesNode(t)
	if err != nil {
		return err
	}
	defer func() { // Chunks are not relabeled, but what is sent by remote write is.
		printDropped(s.Out, node.droppedSamples.Load(), "sample")
		printDropped(s.Out, node.droppedExemplars.Load(), "exemplar")
	}()

	opts.Server = importServer(node)
	opts.Out, opts.Err = s.Out, cli.AboveBar(s.Err)
	if cli.IsTerminal(s.Err) {
		opts.Pause = warningPause
	}
	opts.Progress = func(total int64) (func(int64), func()) {
		return cli.ShowCount(s, total, "samples")
	}
	ctx, stop := cli.TransferContext(cli.MemoryLimit)
	defer stop()
	if err := dirimport.Run(ctx, opts); err != nil {
		return fmt.Errorf("import: %w", err)
	}
	return nil
}

// importServer adapts the command line's client to package dirimport.
func importServer(node *rulesNode) dirimport.Server {
	return dirimport.Server{
		URL: node.client.URL, Client: node.client.HTTP,
		Write: func(ctx context.Context, request dirimport.WriteRequest) error {
			err := node.send(ctx, request)
			if httpretry.Status(err) == http.StatusBadRequest {
				return dirimport.RefusedError{Err: err}
			}
			return err
		},
		LabelValues: func(ctx context.Context, name, selector string) (all []string, _ error) {
			var values model.LabelValues

			// The values that the server has left are as good a guide to its spelling as all of them.
			_, err := node.client.Caller(coverage.PartialQuery, node.budget("")).Query(ctx, func(api v1.API) (warnings v1.Warnings, err error) {
				values, warnings, _, err = api.LabelValues(ctx, name, []string{selector}, time.Time{}, time.Time{})
				return warnings, apiclient.WithDetail(err)
			})
			if httpretry.Status(err) != 0 && !httpretry.Temporary(err) {
				return nil, dirimport.RefusedError{Err: err}
			}
			for _, v := range values {
				all = append(all, string(v))
			}
			return all, err
		},
		Series: func(ctx context.Context, selectors []string) (all []labels.Labels, _ error) {
			const maxSeries = 10_000
			var found []model.LabelSet
			_, err := node.client.Caller(coverage.PartialQuery, node.budget("")).Query(ctx, func(api v1.API) (warnings v1.Warnings, err error) {
				found, warnings, _, err = api.Series(ctx, selectors, time.Time{}, time.Time{}, v1.WithLimit(maxSeries))
				return warnings, apiclient.WithDetail(err)
			})

			for _, set := range found {
				b := labels.NewBuilder(labels.EmptyLabels())
				for name, value := range set {
					b.Set(string(name), string(value))
				}
				all = append(all, b.Labels())
			}
			return all, err
		},
	}
}
