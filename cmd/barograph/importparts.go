package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/cli/apiclient"
	"github.com/barograph-db/barograph/ingest/textimport"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/base/envelope"
	"github.com/barograph-db/barograph/storage/base/httpretry"
	"github.com/barograph-db/barograph/storage/base/textfile"
)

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
	format := upload{format: "text"}
	if part.OpenMetrics {
		format.format = "openmetrics"
	}

	body := bytes.Clone(part.Text) // The transport may go on reading it after the response.
	req := whole.Clone(whole.Context())
	req.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(body)), nil }
	req.Body, req.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	req.Header.Set("Content-Type", format.contentType())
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
