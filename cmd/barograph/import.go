package main

import (
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kingpin/v2"
	"github.com/alecthomas/units"
	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/migrate"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/dirimport"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/fileimport"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/urlsource"
	"github.com/barograph-db/barograph/storage/series"
)

// warningPause is the time to read a warning on a terminal, and to press Ctrl-C.
const warningPause = 15 * time.Second

// importer is the command import.
type importer struct {
	target       cli.Target
	paths        []string
	format       string
	labels       []string
	allowMissing bool
	dirs         dirFlags
	from         urlFlags
}

func importCommand(app *kingpin.Application) command {
	clause := app.Command("import", "Import samples from a file in the Prometheus text format or OpenMetrics, from Barograph or Prometheus data directories, or from a running server.")
	c := &importer{}
	c.target.Register(clause)
	clause.Flag("format", "Format of the file: auto, text or openmetrics. With auto, a name with .om or .openmetrics means OpenMetrics, and otherwise the content decides.").
		Default("auto").EnumVar(&c.format, "auto", "text", "openmetrics")
	clause.Flag("label", "Label to add to every series. Can be repeated.").PlaceHolder("NAME=VALUE").StringsVar(&c.labels)
	clause.Flag("allow-missing", "Exit with 0 even if a Barograph source lacks samples, or if the server keeps its own values or downsampled windows in place of some.").BoolVar(&c.allowMissing)
	c.dirs.register(clause)
	c.from.register(clause)
	clause.Arg("file", "File to import, optionally compressed with gzip or zstd, or a Pushgateway's response to GET /api/v1/metrics, to push its groups. "+
		"Use - for standard input. Instead of a file, give one or more directories: snapshots, Thanos blocks, or the data directories of stopped "+
		"Barograph or Prometheus servers. Or give the URL of a running Barograph, Prometheus, Mimir, Cortex or VictoriaMetrics.").
		Required().StringsVar(&c.paths)
	return command{clause: clause, run: c.run}
}

func (c *importer) run(s cli.Streams) error {
	defer c.target.RemindOfOtherSite(s)
	kind, err := migrate.KindOfInput(c.paths)
	if err != nil {
		return fmt.Errorf("import: %w", err)
	}
	if err := c.checkFlags(kind); err != nil {
		return err
	}
	if kind == migrate.FileInput {
		return fileimport.Run(s, &c.target, fileimport.Options{Path: c.paths[0], Format: c.format, Labels: c.labels, AllowMissing: c.allowMissing})
	}

	opts, err := c.dirs.options(c.labels)
	if err != nil {
		return err
	}
	opts.AllowMissing, opts.RemoveExternalLabels = c.allowMissing, c.from.choseExternal && !c.from.keepExternal
	if kind == migrate.DirInput {
		opts.Paths = c.paths
	} else if opts.Source, err = c.from.options(c.paths[0]); err != nil {
		return err
	}
	return c.importDirs(s, opts)
}

// checkFlags rejects the flags that mean nothing for a kind of input.
func (c *importer) checkFlags(kind migrate.InputKind) error {
	switch {
	case kind != migrate.URLInput && c.from.used() != "":
		return fmt.Errorf("--%s works only with the URL of a running server", c.from.used())
	case kind == migrate.FileInput && c.from.choseExternal:
		return errors.New("--keep-external-labels works only with the URL of a running server")
	case kind == migrate.DirInput && c.from.keepExternal:
		return errors.New("--keep-external-labels works only with the URL of a running server; a directory does not state them, so add them with --label")
	case kind == migrate.URLInput && c.dirs.usedWithoutURL() != "":
		return fmt.Errorf("--%s works only with data directories", c.dirs.usedWithoutURL())
	case kind == migrate.FileInput && c.dirs.used() != "":
		if _, err := os.Stat(c.paths[0]); err != nil && c.paths[0] != "-" {
			return fmt.Errorf("import: %w", err)
		}
		return fmt.Errorf("--%s works only with data directories or a URL", c.dirs.used())
	}
	return nil
}

// importDirs sends the data directories of Barograph or Prometheus in opts.Paths, or the samples of opts.Source.
func (c *importer) importDirs(s cli.Streams, opts dirimport.Options) error {
	client, err := c.target.Client()
	if err != nil {
		return err
	}
	destination := migrate.NewDestination(client)
	defer func() { // Chunks are not relabeled, but what is sent by remote write is.
		samples, exemplars := destination.Dropped()
		migrate.PrintDropped(s.Out, samples, "sample")
		migrate.PrintDropped(s.Out, exemplars, "exemplar")
	}()

	opts.Server = dirimport.NewServer(destination)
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

// urlFlags are the flags of import that apply only to a running server.
type urlFlags struct {
	source       cli.Target
	match        []string
	rate         units.Base2Bytes
	keepExternal bool
	// choseExternal is set if keepExternal is not the default.
	choseExternal bool
}

func (f *urlFlags) register(clause *kingpin.CmdClause) {
	clause.Flag("match", "For a URL: import only the series that match this selector. Can be repeated.").PlaceHolder("SELECTOR").StringsVar(&f.match)
	clause.Flag("rate", "For a URL: bytes per second to read from the source, such as 10MiB. Default: no limit.").PlaceHolder("BYTES").BytesVar(&f.rate)
	clause.Flag("keep-external-labels", "For a URL: keep the external labels that Prometheus adds to its series; --no-keep-external-labels removes them. Default: keep those with which the server has these series. "+
		"For a directory, --no-keep-external-labels imports its series even if the server has them with further labels.").
		IsSetByUser(&f.choseExternal).BoolVar(&f.keepExternal)
	f.source.RegisterSource(clause)
}

// used returns the name of a flag that is set and means nothing for a directory, or "".
func (f *urlFlags) used() string {
	return firstSet([]namedFlag{
		{"match", len(f.match) > 0},
		{"rate", f.rate != 0},
		{"source.token-file", f.source.TokenFile != ""},
		{"source.tenant", f.source.Tenant != ""},
		{"source.header", len(f.source.Headers) > 0},
		{"source.http.config.file", f.source.ConfigFile != ""},
	})
}

// options validates the flags for the source at an address.
func (f *urlFlags) options(address string) (*urlsource.Options, error) {
	if f.rate < 0 {
		return nil, fmt.Errorf("--rate: %s is negative", f.rate)
	}
	selectors, err := cli.ParseSelectors(f.match)
	if err != nil {
		return nil, err
	}

	f.source.URL = address
	client, err := f.source.Client()
	if err != nil {
		return nil, err
	}
	return &urlsource.Options{
		URL: client.URL, Client: client.HTTP, Tenant: f.source.Tenant,
		Selectors: selectors, KeepExternalLabels: f.keepExternal, BytesPerSecond: int64(f.rate),
	}, nil
}
