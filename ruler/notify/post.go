package notify

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/prometheus/common/config"

	"github.com/barograph-db/barograph/storage/base/redact"
	"github.com/barograph-db/barograph/storage/base/secretfile"
)

// Limits for reading a response: for its text, and for draining it so that the connection can be reused.
const (
	maxAnswerText = 1 << 10
	maxAnswer     = 64 << 10
)

// target has what is needed to reach an Alertmanager.
type target struct {
	client  *http.Client
	timeout time.Duration
	// settings are those of the client.
	settings *config.HTTPClientConfig
}

// refusal is a response that a retry would not change.
type refusal struct {
	status int
	text   string
}

func (r *refusal) Error() string {
	return strings.TrimSpace(fmt.Sprintf("%d %s: %s", r.status, http.StatusText(r.status), r.text))
}

// post sends a batch, with plain names if required. The error is a *refusal, or temporary.
func (t *target) post(ctx context.Context, url string, batch []*entry, plain bool) error {
	body, err := encode(batch, plain)
	if err != nil {
		return &refusal{text: err.Error()}
	}
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := t.client.Do(req)
	if err != nil {
		return redact.Error(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswerText))
	if resp.StatusCode/100 == 2 {
		if err == nil {
			_, _ = io.CopyN(io.Discard, resp.Body, maxAnswer)
		}
		return nil
	}
	return judge(resp.StatusCode, redact.Redactor{Secrets: secretfile.Secrets(t.settings)}.Text(string(text)))
}

// judge returns the meaning of a response other than 2xx.
func judge(status int, text string) error {
	r := &refusal{status: status, text: strings.ToValidUTF8(strings.TrimSpace(text), "\ufffd")}
	if !r.ofAlerts() {
		return errors.New(r.Error())
	}
	return r
}
