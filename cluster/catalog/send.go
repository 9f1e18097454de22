package catalog

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/base/httpretry"
)

// Path is where a node imports a catalog, below its URL.
const Path = "/api/v1/import/catalog"

const (
	// A request has at most batchGroups groups, and at most batchBytes bytes unless a single entry is larger.
	batchGroups = 1000
	batchBytes  = 1 << 20
	// maxAttempts is how often a request is sent if it fails for a temporary reason.
	maxAttempts = 10
	// requestTimeout is the timeout of one attempt.
	requestTimeout   = 5 * time.Minute
	maxResponseBytes = 1 << 20
	// maxRejections is the number of rejections that are described. All of them are counted.
	maxRejections = 100
)

var retryBackoff = backoff.Policy{Initial: 500 * time.Millisecond, Max: 15 * time.Second}

// ErrUnsupported is returned by Send if the server does not have the endpoint.
var ErrUnsupported = errors.New("the server cannot import rule groups and pushed groups: upgrade it, or check the URL")

// Added is the result of an import.
type Added struct {
	RuleGroups   Counts `json:"ruleGroups"`
	PushedGroups Counts `json:"pushedGroups"`
	Metadata     Counts `json:"metadata"`
	Alerting     Counts `json:"alerting,omitzero"`
	// Rejections describes the first 100 rejections.
	Rejections []Rejection `json:"rejections,omitempty"`
}

// Counts are the numbers of entries of one kind, by outcome.
type Counts struct {
	Added int `json:"added"`
	// Skipped entries have a name that the target has already, are pushed groups that have expired, or are the metadata and
	// alerting records of a user with a scope.
	Skipped  int `json:"skipped"`
	Rejected int `json:"rejected"`
}

// Rejection says why an entry was not added.
type Rejection struct {
	// Kind is "rule group", "pushed group", "metadata" or "state".
	Kind   string `json:"kind"`
	Name   string `json:"name"`
	Reason string `json:"reason"`
}

// String returns the rejection as one line. It may contain any text of the server.
func (r Rejection) String() string { return fmt.Sprintf("%s %s: %s", r.Kind, r.Name, r.Reason) }

// Rejected returns the number of rejected entries of all kinds.
func (a Added) Rejected() int {
	return a.RuleGroups.Rejected + a.PushedGroups.Rejected + a.Metadata.Rejected + a.Alerting.Rejected
}

// Merge adds the result of another import.
func (a *Added) Merge(o Added) {
	a.RuleGroups.merge(o.RuleGroups)
	a.PushedGroups.merge(o.PushedGroups)
	a.Metadata.merge(o.Metadata)
	a.Alerting.merge(o.Alerting)
	a.Rejections = append(a.Rejections, o.Rejections[:min(len(o.Rejections), max(0, maxRejections-len(a.Rejections)))]...)
}

func (c *Counts) merge(o Counts) {
	c.Added, c.Skipped, c.Rejected = c.Added+o.Added, c.Skipped+o.Skipped, c.Rejected+o.Rejected
}

// Send adds the rule groups, pushed groups and metadata that the cluster at base lacks. The samples must be there already. It
// splits a large catalog into several requests, and retries after temporary errors. After an error it returns what was added
// until then, and can be called again.
func Send(ctx context.Context, c *http.Client, base *url.URL, cat *Catalog) (Added, error) {
	var all Added
	for batch := range cat.batches() {
		body := batch.Encode()
		var added Added
		err := httpretry.Budget{Attempts: maxAttempts, Delays: retryBackoff}.Do(ctx, func() (err error) {
			added, err = post(ctx, c, base.JoinPath(Path), body)
			return err
		})
		if err != nil {
			return all, fmt.Errorf("import rule groups, pushed groups and metadata: %w", err)
		}

		if len(batch.Alerting) > 0 && added.Alerting == (Counts{}) {
			added.RejectAlerting(len(batch.Alerting), errors.New("the server has no built-in Alertmanager; upgrade it"))
		}
		all.Merge(added)
	}
	return all, nil
}

// batches splits what an import needs into requests. Pushed groups need the types in the metadata, and the first evaluation of
// a rule group may need pushed series. Its alerts must find their silences.
func (c *Catalog) batches() iter.Seq[*Catalog] {
	return func(yield func(*Catalog) bool) {
		for some := range split(c.Metadata, MaxRequestItems, metadataSize) {
			if !yield(&Catalog{Metadata: some}) {
				return
			}
		}
		for some := range split(c.PushedGroups, batchGroups, PushedGroup.size) {
			if !yield(&Catalog{Time: c.Time, PushedGroups: some, Snapshots: c.Snapshots}) {
				return
			}
		}
		for some := range split(c.alerting(), MaxRequestItems, alertingRecord.size) {
			batch := &Catalog{}
			for _, r := range some {
				batch.addAlerting(r)
			}
			if !yield(batch) {
				return
			}
		}
		for some := range split(c.RuleGroups, batchGroups, RuleGroup.size) {
			if !yield(&Catalog{Time: c.Time, RuleGroups: some}) {
				return
			}
		}
		if len(c.Snapshots) > 0 {
			yield(&Catalog{Snapshots: c.Snapshots})
		}
	}
}

func split[T any](all []T, maxLen int, size func(T) int) iter.Seq[[]T] {
	return func(yield func([]T) bool) {
		for rest := all; len(rest) > 0; {
			n := 1
			for total := size(rest[0]); n < min(len(rest), maxLen); n++ {
				if total += size(rest[n]); total > batchBytes {
					break
				}
			}
			if !yield(rest[:n]) {
				return
			}
			rest = rest[n:]
		}
	}
}

func post(ctx context.Context, c *http.Client, to *url.URL, body []byte) (added Added, _ error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, to.String(), bytes.NewReader(body))
	if err != nil {
		return added, httpretry.Permanent(err)
	}
	req.Header.Set("Content-Type", "application/octet-stream")
	resp, err := c.Do(req)
	if err != nil {
		return added, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes))
	switch status := resp.StatusCode; {
	case err != nil:
		return added, err
	case status == http.StatusNotFound || status == http.StatusMethodNotAllowed:
		return added, httpretry.Permanent(ErrUnsupported)
	case status != http.StatusOK:
		err := fmt.Errorf("%d %s: %.500q", status, http.StatusText(status), strings.TrimSpace(string(text)))
		return added, httpretry.WithStatus(err, status, resp.Header)
	}
	if err := json.Unmarshal(text, &added); err != nil {
		return Added{}, httpretry.Permanent(fmt.Errorf("read the response: %w", err))
	}
	return added, nil
}
