package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"strings"

	"github.com/alecthomas/kingpin/v2"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/cli/apiclient"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/dirimport"
	"github.com/barograph-db/barograph/ingest/bulk"
	"github.com/barograph-db/barograph/storage/base/httpretry"
	"github.com/barograph-db/barograph/storage/base/textfile"
)

func importCommand(app *kingpin.Application) command {
	clause := app.Command("import", "Import samples from a file in the Prometheus text format or OpenMetrics, from Barograph or Prometheus data directories, or from a running server.")
	var (
		t      cli.Target
		paths  []string
		format string
		extra  []string
		dirs   dirFlags
		from   urlFlags

		allowMissing bool
	)
	t.Register(clause)
	clause.Flag("format", "Format of the file: auto, text or openmetrics. With auto, a name with .om or .openmetrics means OpenMetrics, and otherwise the content decides.").
		Default("auto").EnumVar(&format, "auto", "text", "openmetrics")
	clause.Flag("label", "Label to add to every series. Can be repeated.").PlaceHolder("NAME=VALUE").StringsVar(&extra)
	clause.Flag("allow-missing", "Exit with 0 even if a Barograph source lacks samples, or if the server keeps its own values or downsampled windows in place of some.").BoolVar(&allowMissing)
	dirs.register(clause)
	from.register(clause)
	clause.Arg("file", "File to import, optionally compressed with gzip or zstd, or a Pushgateway's response to GET /api/v1/metrics, to push its groups. "+
		"Use - for standard input. Instead of a file, give one or more directories: snapshots, Thanos blocks, or the data directories of stopped "+
		"Barograph or Prometheus servers. Or give the URL of a running Barograph, Prometheus, Mimir, Cortex or VictoriaMetrics.").
		Required().StringsVar(&paths)
	return command{clause: clause, run: func(s cli.Streams) error {
		defer t.RemindOfOtherSite(s)
		kind, err := kindOfInput(paths)
		switch {
		case err != nil:
			return fmt.Errorf("import: %w", err)
		case kind != urlInput && from.used() != "":
			return fmt.Errorf("--%s works only with the URL of a running server", from.used())
		case kind == fileInput && from.choseExternal:
			return errors.New("--keep-external-labels works only with the URL of a running server")
		case kind == dirInput && from.keepExternal:
			return errors.New("--keep-external-labels works only with the URL of a running server; a directory does not state them, so add them with --label")
		case kind == urlInput && dirs.usedWithoutURL() != "":
			return fmt.Errorf("--%s works only with data directories", dirs.usedWithoutURL())
		case kind == fileInput && dirs.used() != "":
			if _, err := os.Stat(paths[0]); err != nil && paths[0] != "-" {
				return fmt.Errorf("import: %w", err)
			}
			return fmt.Errorf("--%s works only with data directories or a URL", dirs.used())
		case kind == fileInput:
			return importFile(s, &t, upload{path: paths[0], format: format, labels: extra, allowMissing: allowMissing})
		}

		opts, err := dirs.options(extra)
		if err != nil {
			return err
		}
		opts.AllowMissing, opts.RemoveExternalLabels = allowMissing, from.choseExternal && !from.keepExternal
		if kind == dirInput {
			opts.Paths = paths
		} else if opts.Source, err = from.options(paths[0]); err != nil {
			return err
		}
		return importDirs(s, &t, opts)
	}}
}

// upload is a file that is sent to a server.
type upload struct {
	path   string
	format string
	labels []string
	// inParts sends it in several requests.
	inParts bool
	// allowMissing only warns of samples that the server leaves out.
	allowMissing bool
}

// contentType returns the type of the request. If it has no version, the server detects the format from the text.
func (u upload) contentType() string {
	format := u.format
	if format == "auto" {
		for _, part := range strings.Split(strings.ToLower(filepath.Base(u.path)), ".")[1:] {
			if part == "om" || part == "openmetrics" {
				format = "openmetrics"
			}
		}
	}
	switch format {
	case "openmetrics":
		return "application/openmetrics-text; version=1.0.0; charset=utf-8"
	case "text":
		return "text/plain; version=0.0.4; charset=utf-8"
	}
	return "text/plain"
}

// remaining returns how much of a file is left to read, or -1 if that is unknown.
func remaining(f *os.File) int64 {
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return -1
	}
	at, err := f.Seek(0, io.SeekCurrent)
	if err != nil {
		return -1
	}
	return max(0, info.Size()-at)
}

// request returns the request that sends the file.
func (u upload) request(ctx context.Context, t *cli.Target, body io.Reader, size int64) (*http.Request, error) {
	base, err := t.BaseURL()
	if err != nil {
		return nil, err
	}
	query := base.Query() // The server's URL may have extra labels too.
	for _, l := range u.labels {
		if name, value, ok := strings.Cut(l, "="); !ok || name == "" || value == "" {
			return nil, fmt.Errorf("--label: %q is not name=value", l)
		}
		query.Add("extra_label", l)
	}

	request := apiclient.Request{Method: http.MethodPost, Path: "/api/v1/import/prometheus", Query: query, Body: body, ContentType: u.contentType()}
	req, err := request.Build(ctx, base)
	if err != nil {
		return nil, fmt.Errorf("import: %w", err)
	}
	req.ContentLength = size
	// Otherwise a server that rejects the credentials closes the connection during the upload, and its response is lost.
	req.Header.Set("Expect", "100-continue")
	return req, nil
}

func importFile(s cli.Streams, t *cli.Target, u upload) error {
	err := uploadFile(s, t, u)
	if info, statErr := os.Stat(u.path); errors.Is(err, errProxyLimit) && u.path != "-" && statErr == nil && info.Mode().IsRegular() {
		u.inParts = true
		return uploadFile(s, t, u)
	}
	return err
}

func (u upload) send(client *apiclient.Client, req *http.Request) (*apiclient.Response, error) {
	if u.inParts {
		return sendInParts(client, req)
	}
	resp, err := client.Caller(apiclient.NoSamples, httpretry.Once()).Send(req, apiclient.Limits{Timeout: apiclient.NoTimeout})
	if exceedsProxyLimit(resp) {
		return nil, errProxyLimit
	}
	return resp, err
}

func uploadFile(s cli.Streams, t *cli.Target, u upload) error {
	file, err := textfile.Open(u.path)
	if err != nil {
		return fmt.Errorf("import: %w", err)
	}
	defer file.Close()
	size := remaining(file)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	p := cli.NewProgress(size, cli.SizeText)
	body := bufio.NewReader(io.TeeReader(file, p))
	if start, _ := body.Peek(groupsHead); isGroups(start) && u.format == "auto" {
		if len(u.labels) > 0 {
			return errors.New("--label does not work with the groups of a Pushgateway")
		}
		text, err := io.ReadAll(io.LimitReader(body, maxGroupsFile+1))
		if err != nil {
			return fmt.Errorf("import: %w", err)
		}
		return importGroups(s, t, text)
	}
	req, err := u.request(ctx, t, io.NopCloser(body), size)
	if err != nil {
		return err
	}
	head, err := body.Peek(textfile.HeadBytes)
	if err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("import: %w", err)
	}
	if err := checkFileStart(body); err != nil {
		return fmt.Errorf("import: %w", err)
	}
	if compression := textfile.Compression(head); compression != "" {
		req.Header.Set("Content-Encoding", compression)
	}
	client, err := t.Client()
	if err != nil {
		return err
	}
	chunks, err := newTextChunks(req, client, u)
	if err != nil {
		return fmt.Errorf("import: %w", err)
	}

	endBar := p.Show(s.Err)
	resp, err := u.send(client, req)
	endBar()
	if err != nil && resp != nil {
		err = fmt.Errorf("read the answer: %w", err)
	}
	defer cli.LimitMemory(cli.MemoryLimit)()
	result, chunksErr := chunks.finish(ctx, s, err == nil && resp.OK())
	if err == nil && (resp.OK() || !errors.Is(chunksErr, errEndedEarly)) {
		err = chunksErr
	}
	if err != nil {
		if ctx.Err() != nil {
			return errors.New("import: interrupted; some samples may be stored already; it is safe to run the import again")
		}
		return fmt.Errorf("import: %w", err)
	}
	if !apiclient.Denied(resp.StatusCode) {
		fmt.Fprintf(s.Out, "sent %s in %s\n", cli.SizeText(p.Done.Load()), p.Elapsed())
	}
	err = reportImport(s, resp, result)
	if err == nil {
		err = chunks.verify(ctx, s, u.allowMissing)
	}
	return errors.Join(err, reportLeftOut(s, "import", result, u.allowMissing))
}

// reportLeftOut fails a command if the server has left out samples that it had accepted, unless the user allows that.
func reportLeftOut(s cli.Streams, command string, result bulk.Result, allowMissing bool) error {
	var errs []error
	for _, reason := range dirimport.DescribeLeftOut(result) {
		if allowMissing {
			fmt.Fprintf(s.Err, "warning: the %s lacks %s\n", command, reason)
		} else {
			errs = append(errs, fmt.Errorf("%s: the server has left out %s. Add --allow-missing to keep what the server has", command, reason))
		}
	}
	return errors.Join(errs...)
}

// importCounts is the data of the server's response to an import.
type importCounts struct {
	Lines    int64             `json:"lines"`
	Samples  int64             `json:"samples"`
	Dropped  int64             `json:"dropped"`
	Rejected []importRejection `json:"rejected"`
}

type importRejection struct {
	ID      string `json:"id"`
	Message string `json:"message"`
	Samples int64  `json:"samples"`
	First   string `json:"first"`
}

// reportImport prints how many samples were stored and rejected, as text and as chunks, and fails if the server reports an error.
func reportImport(s cli.Streams, resp *apiclient.Response, chunks bulk.Result) error {
	r, err := apiclient.Decode[importCounts](resp.Body)
	if err != nil {
		return fmt.Errorf("import: the server answered %s: %s", resp.Status, resp.Text())
	}
	fmt.Fprintf(s.Out, "stored %s of %s\n", cli.Counted(r.Data.Samples+chunks.Stored(), "sample"), cli.Counted(r.Data.Lines, "line"))
	printDropped(s.Out, r.Data.Dropped, "sample")
	told := false // in the list already
	for _, rej := range r.Data.Rejected {
		told = told || strings.Contains(r.Error, rej.First)
		fmt.Fprintf(s.Err, "barograph: the server rejected %d samples: %s: %s: %s\n", rej.Samples, rej.ID, rej.Message, rej.First)
	}
	for _, rej := range chunks.Rejected {
		fmt.Fprintf(s.Err, "barograph: the server rejected %d samples: %s: %s: %s\n", rej.Samples, rej.ID, rej.Message, rej.First)
	}
	switch {
	case resp.OK() && len(chunks.Rejected) > 0:
		return errors.New("import: the server has rejected some samples")
	case resp.OK():
		return nil
	case told:
		return fmt.Errorf("import: the server answered %s", resp.Status)
	}
	return fmt.Errorf("import: the server answered %s: %s", resp.Status, r.Error)
}
