package fileimport

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/cli/apiclient"
	"github.com/barograph-db/barograph/cmd/barograph/migrate"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/dirimport"
	"github.com/barograph-db/barograph/ingest/bulk"
	"github.com/barograph-db/barograph/ingest/textimport"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/base/envelope"
	"github.com/barograph-db/barograph/storage/base/httpretry"
	"github.com/barograph-db/barograph/storage/base/textfile"
)

// Options configure an import.
type Options struct {
	// Path is the name of the file.
	Path string
	// Format is "auto", "text" or "openmetrics".
	Format string
	// Labels are added to every series. They have the form name=value.
	Labels []string
	// AllowMissing only warns of samples that the server leaves out.
	AllowMissing bool
}

// Run imports a file into a server, and prints what that has stored. SIGINT interrupts it.
func Run(s cli.Streams, target *cli.Target, opts Options) error {
	u := &upload{Options: opts, target: target}
	err := u.run(s)

	// A proxy may refuse a large request. Only a regular file can be read again, to send it in parts.
	if info, statErr := os.Stat(u.Path); errors.Is(err, errProxyLimit) && u.Path != "-" && statErr == nil && info.Mode().IsRegular() {
		u.inParts = true
		return u.run(s)
	}
	return err
}

// upload is a file that is sent to a server.
type upload struct {
	Options
	target *cli.Target
	// inParts sends it in several requests.
	inParts bool
}

// run reads the file once, and sends what it contains.
func (u *upload) run(s cli.Streams) error {
	file, err := textfile.Open(u.Path)
	if err != nil {
		return fmt.Errorf("import: %w", err)
	}
	defer file.Close()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()

	progress := cli.NewProgress(remaining(file), cli.SizeText)
	body := bufio.NewReader(io.TeeReader(file, progress))
	if start, _ := body.Peek(groupsHead); !isGroups(start) || u.Format != "auto" {
		return u.importText(ctx, s, body, progress)
	}

	if len(u.Labels) > 0 {
		return errors.New("--label does not work with the groups of a Pushgateway")
	}
	text, err := io.ReadAll(io.LimitReader(body, maxGroupsFile+1))
	if err != nil {
		return fmt.Errorf("import: %w", err)
	}
	return importGroups(s, u.target, text)
}

// importText uploads a text with samples, then sends the chunks that were collected from it, and reports on both.
func (u *upload) importText(ctx context.Context, s cli.Streams, body *bufio.Reader, progress *cli.Progress) error {
	req, err := u.request(ctx, io.NopCloser(body), progress.Total)
	if err != nil {
		return err
	}

	// The first bytes tell whether the file is a text at all, and how it is compressed.
	head, err := body.Peek(textfile.HeadBytes)
	if err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("import: %w", err)
	}
	if err := migrate.CheckFileStart(body); err != nil {
		return fmt.Errorf("import: %w", err)
	}
	if compression := textfile.Compression(head); compression != "" {
		req.Header.Set("Content-Encoding", compression)
	}

	client, err := u.target.Client()
	if err != nil {
		return err
	}
	chunks, err := newTextChunks(req, client, u)
	if err != nil {
		return fmt.Errorf("import: %w", err)
	}

	endBar := progress.Show(s.Err)
	resp, err := u.send(client, req)
	endBar()
	if err != nil && resp != nil {
		err = fmt.Errorf("read the answer: %w", err)
	}

	// A server that refuses the upload ends it early. Its response then says more than the error of the chunks.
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
		fmt.Fprintf(s.Out, "sent %s in %s\n", cli.SizeText(progress.Done.Load()), progress.Elapsed())
	}
	err = reportImport(s, resp, result)
	if err == nil {
		err = chunks.verify(ctx, s, u.AllowMissing)
	}
	return errors.Join(err, dirimport.ReportLeftOut(s, "import", result, u.AllowMissing))
}

// contentType returns the type of the request. If it has no version, the server detects the format from the text.
func (u *upload) contentType() string {
	if u.Format != "auto" {
		return versionedType(u.Format == "openmetrics")
	}
	extensions := strings.Split(strings.ToLower(filepath.Base(u.Path)), ".")[1:]
	if slices.Contains(extensions, "om") || slices.Contains(extensions, "openmetrics") {
		return versionedType(true)
	}
	return "text/plain"
}

// versionedType returns the content type of a text whose format is known.
func versionedType(isOpenMetrics bool) string {
	if isOpenMetrics {
		return "application/openmetrics-text; version=1.0.0; charset=utf-8"
	}
	return "text/plain; version=0.0.4; charset=utf-8"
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
func (u *upload) request(ctx context.Context, body io.Reader, size int64) (*http.Request, error) {
	base, err := u.target.BaseURL()
	if err != nil {
		return nil, err
	}
	query := base.Query() // The server's URL may have extra labels too.
	for _, l := range u.Labels {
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

// send sends the request. If the response cannot be read to its end, it returns both that and an error.
func (u *upload) send(client *apiclient.Client, req *http.Request) (*apiclient.Response, error) {
	if u.inParts {
		return sendInParts(client, req)
	}
	resp, err := client.Caller(apiclient.NoSamples, httpretry.Once()).Send(req, apiclient.Limits{Timeout: apiclient.NoTimeout})
	if exceedsProxyLimit(resp) {
		return nil, errProxyLimit
	}
	return resp, err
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
	migrate.PrintDropped(s.Out, r.Data.Dropped, "sample")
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

// partBytes is half of the body that nginx accepts by default.
const partBytes = 512 << 10

var (
	errProxyLimit = errors.New("a proxy has refused the upload as too large (413): raise its limit, such as nginx's client_max_body_size. " +
		"A regular file is sent in parts of 512 KiB instead, but a pipe cannot be read again")
	errPartRefused = errors.New("the server has refused a part")

	lineNumber = regexp.MustCompile(`\bline (\d+):`)
)

// exceedsProxyLimit reports whether a response is a 413 that does not come from a node.
func exceedsProxyLimit(resp *apiclient.Response) bool {
	return resp != nil && resp.StatusCode == http.StatusRequestEntityTooLarge && !json.Valid(resp.Body)
}

// sendInParts sends the text of an upload in several requests, and returns a response for all of them.
func sendInParts(client *apiclient.Client, req *http.Request) (*apiclient.Response, error) {
	text, closeText, err := textfile.Decompress(req.Body)
	defer closeText()
	if err != nil {
		return nil, err
	}

	query := req.URL.Query()
	query.Set(textimport.TimestampParam, strconv.FormatInt(time.Now().UnixMilli(), 10))
	req.URL.RawQuery = query.Encode()

	var total envelope.Of[importCounts]
	var worst *apiclient.Response
	err = textimport.Split(textfile.NewReader(text), req.Header.Get("Content-Type"), partBytes, func(part textimport.Part) error {
		resp, err := sendPart(client, req, part)
		if err != nil {
			return err
		}
		if exceedsProxyLimit(resp) {
			return errProxyLimit
		}
		result, err := apiclient.Decode[importCounts](resp.Body)
		if err != nil {
			return fmt.Errorf("after line %d, the server answered %s: %s", part.LineOffset, resp.Status, apiclient.ErrorText(resp.Body))
		}

		total.Data.add(result.Data, part.LineOffset)
		isFatal := !resp.OK() && (resp.StatusCode != http.StatusBadRequest || len(result.Data.Rejected) == 0)
		if worst == nil || worst.OK() || isFatal {
			worst, total.Error = resp, shiftLine(result.Error, part.LineOffset)
		}
		if isFatal {
			return errPartRefused
		}
		return nil
	})
	if err != nil && !errors.Is(err, errPartRefused) {
		return nil, fmt.Errorf("after %s: %w", cli.Counted(total.Data.Samples, "sample"), err)
	}
	worst.Body, err = json.Marshal(total)
	return worst, err
}

// sendPart waits out an overload for a while, as a node does within a single request.
func sendPart(client *apiclient.Client, whole *http.Request, part textimport.Part) (*apiclient.Response, error) {
	body := bytes.Clone(part.Text) // The transport may go on reading it after the response.
	req := whole.Clone(whole.Context())
	req.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(body)), nil }
	req.Body, req.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	req.Header.Set("Content-Type", versionedType(part.OpenMetrics))
	req.Header.Del("Content-Encoding")
	apiclient.MarkIdempotent(req) // The URL has the time of the samples that have none.

	retries := httpretry.Budget{
		Attempts: 120, Delays: backoff.Policy{Initial: time.Second, Max: time.Second},
		GivesUp: func(_ int, err error) bool {
			class := httpretry.Classify(err)
			return class != httpretry.Throttled && class != httpretry.Unavailable
		},
	}
	return client.Caller(apiclient.NoSamples, retries).Send(req, apiclient.Limits{Timeout: apiclient.NoTimeout})
}

// add adds the counts of the next part.
func (c *importCounts) add(part importCounts, lineOffset int64) {
	c.Lines = lineOffset + part.Lines
	c.Samples += part.Samples
	c.Dropped += part.Dropped

	for _, r := range part.Rejected {
		if i := slices.IndexFunc(c.Rejected, func(known importRejection) bool { return known.ID == r.ID }); i >= 0 {
			c.Rejected[i].Samples += r.Samples
		} else {
			r.First = shiftLine(r.First, lineOffset)
			c.Rejected = append(c.Rejected, r)
		}
	}
}

// shiftLine adds to the first line number in a message.
func shiftLine(message string, offset int64) string {
	at := lineNumber.FindStringSubmatchIndex(message)
	if at == nil {
		return message
	}
	n, _ := strconv.ParseInt(message[at[2]:at[3]], 10, 64)
	return message[:at[2]] + strconv.FormatInt(n+offset, 10) + message[at[3]:]
}
