package redact

import "regexp"

// Mark replaces a secret.
const Mark = "<secret>"

// Redactor removes secrets from texts. The zero value removes those that are recognized by their form.
type Redactor struct {
	// Secrets are removed wherever they occur. So are their parts that look like tokens, such as a segment of a webhook's path.
	Secrets []string
	// PublicParam reports whether the value of a query parameter may be shown. A URL within that value is still redacted. By
	// default, no value is shown.
	PublicParam func(name string) bool
	// HidePaths shortens URLs to their hosts.
	HidePaths bool
}

// Text returns a text without the secrets that are recognized by their form.
func Text(text string) string { return Redactor{}.Text(text) }

// Error is like Text for the message of an error, which may be nil.
func Error(err error) error { return Redactor{}.Error(err) }

// Text returns a text without secrets.
func (r Redactor) Text(text string) string {
	// Known secrets come first, since they may have characters that would end a URL.
	text = hideKnown(text, r.Secrets)
	text = hideInURLs(text, r.PublicParam, maxEncodings)
	if r.HidePaths {
		text = urlWithPath.ReplaceAllString(text, "$1/…")
	}
	return hideAuthorization(text)
}

var urlWithPath = regexp.MustCompile(`(://[^/?#\s"]*)[/?#][^\s"]*`)

// Error returns an error that wraps err, and has its message without secrets. It returns nil if err is nil.
func (r Redactor) Error(err error) error {
	if err == nil {
		return nil
	}
	return &redactedError{text: r.Text(err.Error()), err: err}
}

type redactedError struct {
	text string
	err  error
}

func (e *redactedError) Error() string { return e.text }

func (e *redactedError) Unwrap() error { return e.err }
