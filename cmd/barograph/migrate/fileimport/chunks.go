package fileimport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/cli/apiclient"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/dirimport"
	"github.com/barograph-db/barograph/ingest/bulk"
	"github.com/barograph-db/barograph/ingest/textimport"
	"github.com/barograph-db/barograph/storage/base/textfile"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

var errEndedEarly = errors.New("the upload has ended early, so the samples from before yesterday were not sent")

// textChunks collects the samples of a text while that is uploaded, and sends them as chunks afterwards.
//
// Old samples are taken out of the text if the server treats chunks the same way, since those are much cheaper. The others are sent
// both ways, because only the response to chunks says whether the server keeps its own values or windows instead.
type textChunks struct {
	client *bulk.Client
	target bulk.Target
	// describeErr says why the target is unknown.
	describeErr error

	// The remaining fields are nil if the file is uploaded as it is.
	old, uploaded *dirimport.TextSamples
	rest          *io.PipeReader
	// filtered receives the outcome of reading the text.
	filtered chan error
}

// newTextChunks changes the request of an upload to pass through a filter, unless the server has no use for its chunks.
func newTextChunks(req *http.Request, client *apiclient.Client, u *upload) (*textChunks, error) {
	// The chunks have the extra labels in them, and their endpoint refuses the parameter.
	base := client.URL.Clone()
	query := base.Query()
	query.Del(scope.ExtraLabel)
	base.RawQuery = query.Encode()

	c := &textChunks{client: bulk.NewClient(base, client.HTTP)}
	c.target, c.describeErr = c.client.Describe(req.Context())
	if cli.IsDenied(c.describeErr) && !u.AllowMissing { // Both endpoints need the same role.
		return nil, c.describeErr
	}
	if !c.target.TextAsChunks && !c.target.ChecksReceived {
		return c, nil // The upload reports what is wrong with the server.
	}

	text, closeText, err := textfile.Decompress(req.Body)
	var filter *textimport.Filter
	if err == nil {
		filter, err = textimport.NewFilter(textfile.NewReader(text), u.contentType(), req.URL.Query()[scope.ExtraLabel], c.oldSpan())
	}
	if err != nil {
		closeText()
		return nil, err
	}

	query = req.URL.Query()
	query.Set(textimport.PlaceholdersParam, "true")
	req.URL.RawQuery = query.Encode()
	req.Header.Set("Content-Type", versionedType(filter.OpenMetrics()))
	req.Header.Set("Content-Encoding", textfile.Zstd)

	rest, pipe := io.Pipe()
	req.Body, req.ContentLength = rest, -1
	c.old, c.uploaded, c.rest, c.filtered = dirimport.NewTextSamples(0), dirimport.NewTextSamples(0), rest, make(chan error, 1)
	go func() {
		defer closeText()
		err := c.filter(filter, pipe)
		pipe.CloseWithError(err)
		c.filtered <- err
	}()
	return c, nil
}

// oldSpan returns the times whose samples are taken out of the text. It is empty if there are none.
func (c *textChunks) oldSpan() series.Span {
	if !c.target.TextAsChunks {
		return series.Span{Mint: 0, Maxt: -1}
	}

	// Samples beyond the retention stay in the text, so that they are rejected with the numbers of their lines.
	span := dirimport.OldSpan(time.Now())
	span.Mint = max(span.Mint, c.target.Oldest)
	return span
}

func (c *textChunks) filter(f *textimport.Filter, to io.Writer) error {
	compressed, err := zstd.NewWriter(to, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20))
	if err != nil {
		return err
	}

	kept := c.uploaded.Add
	if !c.target.ChecksReceived {
		kept = func(series.Labels, series.Sample) error { return nil }
	}
	if err := f.Run(compressed, c.old.Add, kept); err != nil {
		return err
	}
	return compressed.Close()
}

// finish sends the samples if the whole text has been read, and frees them. The upload must have ended. The result counts the old
// samples, and what is left out of all.
func (c *textChunks) finish(ctx context.Context, s cli.Streams, uploadSucceeded bool) (result bulk.Result, err error) {
	if c.rest == nil {
		return result, nil
	}
	_ = c.rest.Close() // It never fails.
	select {
	case err = <-c.filtered:
	case <-ctx.Done(): // The standard input may never end.
		return result, context.Cause(ctx)
	}
	defer func() { err = errors.Join(err, c.old.Close(), c.uploaded.Close()) }()
	if errors.Is(err, io.ErrClosedPipe) {
		return result, errEndedEarly
	}
	if err != nil {
		return result, err
	}

	add, finish := cli.ShowCount(s, -1, "samples")
	defer finish()
	result, err = c.old.Send(ctx, c.client, bulk.SenderOptions{Progress: add})

	// Chunks would store the samples that the server has rejected for a limit of its head.
	if err != nil || !uploadSucceeded {
		return result, err
	}
	checked, err := c.uploaded.Send(ctx, c.client, bulk.SenderOptions{Progress: add, Received: true})
	result.AddLeftOut(checked)
	return result, err
}

// verify follows an upload that has succeeded. It returns an error if the server's size limit has no room for the samples, or if
// they could not be checked and the user does not allow that.
func (c *textChunks) verify(ctx context.Context, s cli.Streams, allowMissing bool) error {
	if err := c.client.CheckSizeLimit(ctx); err != nil {
		return fmt.Errorf("import: %w", err)
	}
	if c.describeErr == nil || errors.Is(c.describeErr, bulk.ErrUnsupported) {
		return nil
	}

	text := fmt.Sprintf("cannot check with %s whether the server keeps other values in place of some samples: %v", bulk.Path, c.describeErr)
	if !allowMissing {
		return fmt.Errorf("import: %s. Run the import again, or add --allow-missing to accept that", text)
	}
	fmt.Fprintln(s.Err, "warning:", text)
	return nil
}
