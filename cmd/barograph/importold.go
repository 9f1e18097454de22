package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/barograph-db/barograph/cmd/barograph/apiclient"
	"github.com/barograph-db/barograph/cmd/barograph/dirimport"
	"github.com/barograph-db/barograph/ingest/bulk"
	"github.com/barograph-db/barograph/ingest/textimport"
	"github.com/barograph-db/barograph/storage/textfile"
)

var errEndedEarly = errors.New("the upload has ended early, so the samples from before yesterday were not sent")

// oldText takes the old samples out of a text while that is uploaded, and sends them as chunks afterwards.
type oldText struct {
	client  *bulk.Client
	samples *dirimport.OldSamples
	rest    *io.PipeReader
	// filtered receives the outcome of reading the text.
	filtered chan error
}

// divertOld changes the request of an upload if its text begins with old samples that the server takes as chunks. Otherwise it
// returns nil, and the request sends the file as it is.
func divertOld(req *http.Request, client *apiclient.Client, u upload) *oldText {
	chunks := bulk.NewClient(client.URL, client.HTTP)

	// What is read to decide that must be sent too if the answer is no.
	file := req.Body
	seen := &recorder{from: file}
	var filter *textimport.Filter
	text, closeText, err := textfile.Decompress(seen)
	if err == nil {
		filter, err = textimport.NewFilter(textfile.NewReader(text), u.contentType(), u.labels, dirimport.OldSpan(time.Now()))
	}
	var accepted bulk.Target
	if err == nil && filter.Worthwhile() {
		accepted, err = chunks.Describe(req.Context())
	}
	if err != nil || !accepted.TextAsChunks {
		closeText()
		req.Body = io.NopCloser(io.MultiReader(&seen.copied, file))
		return nil // The upload reports what is wrong with the file or the server.
	}
	seen.stopped = true
	filter.KeepBefore(accepted.Oldest) // They are rejected with the numbers of their lines.

	u.format = "text"
	if filter.OpenMetrics() {
		u.format = "openmetrics"
	}
	query := req.URL.Query()
	query.Set(textimport.PlaceholdersParam, "true")
	req.URL.RawQuery = query.Encode()
	req.Header.Set("Content-Type", u.contentType())
	req.Header.Set("Content-Encoding", textfile.Zstd)

	rest, pipe := io.Pipe()
	req.Body, req.ContentLength = rest, -1
	o := &oldText{client: chunks, samples: dirimport.NewOldSamples(0), rest: rest, filtered: make(chan error, 1)}
	go func() {
		defer closeText()
		err := o.filter(filter, pipe)
		pipe.CloseWithError(err)
		o.filtered <- err
	}()
	return o
}

func (o *oldText) filter(f *textimport.Filter, to io.Writer) error {
	compressed, err := zstd.NewWriter(to, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20))
	if err != nil {
		return err
	}
	if err := f.Run(compressed, o.samples.Add); err != nil {
		return err
	}
	return compressed.Close()
}

// finish sends the old samples if the whole text has been read, and frees them. The upload must have ended.
func (o *oldText) finish(ctx context.Context, s streams) (result bulk.Result, err error) {
	_ = o.rest.Close() // It never fails.
	select {
	case err = <-o.filtered:
	case <-ctx.Done(): // The standard input may never end.
		return result, context.Cause(ctx)
	}
	defer func() { err = errors.Join(err, o.samples.Close()) }()
	if errors.Is(err, io.ErrClosedPipe) {
		return result, errEndedEarly
	}
	if err != nil {
		return result, err
	}

	add, finish := showCount(s, -1, "samples")
	defer finish()
	return o.samples.Send(ctx, o.client, bulk.SenderOptions{Progress: add})
}

// recorder keeps what is read through it, until it is stopped.
type recorder struct {
	from    io.Reader
	copied  bytes.Buffer
	stopped bool
}

// Read implements io.Reader.
func (r *recorder) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	if !r.stopped {
		r.copied.Write(p[:n])
	}
	return n, err
}
