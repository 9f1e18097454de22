package rpc

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/barograph-db/barograph/storage/base/excerpt"
)

// Code is the kind of error with which a request has ended.
type Code uint8

// The codes. Their numbers are part of the protocol.
const (
	OK          Code = iota
	Canceled         // the caller has cancelled the request
	Deadline         // the deadline has passed
	Unavailable      // the node is unreachable or shutting down; another node may answer, or this one later
	StaleEpoch       // one of the two nodes has an old placement
	NotFound         // there is no such method or object
	Refused          // the node rejects the request, and will again
	Exhausted        // a limit was reached
	Invalid          // the request is wrong
	Internal         // the handler failed unexpectedly
	numCodes
)

var codeNames = [numCodes]string{
	"ok", "canceled", "deadline", "unavailable", "stale epoch", "not found", "refused", "exhausted", "invalid", "internal",
}

func (c Code) String() string {
	if c < numCodes {
		return codeNames[c]
	}
	return fmt.Sprintf("code(%d)", uint8(c))
}

// maxText is the maximum size of an error's text that is sent, in bytes.
const maxText = 1024

// Error is the error of a request. It is the same on both nodes, except that texts are cut after 1 KiB.
type Error struct {
	Code Code
	Text string
}

func (e *Error) Error() string { return e.Code.String() + ": " + e.Text }

// Is reports whether e is the same as an error of a context.
func (e *Error) Is(target error) bool {
	return e.Code == Deadline && target == context.DeadlineExceeded || e.Code == Canceled && target == context.Canceled
}

// CodeOf returns the code of an error: OK for nil, and Internal if it has none.
func CodeOf(err error) Code {
	var e *Error
	switch {
	case err == nil:
		return OK
	case errors.As(err, &e):
		return e.Code
	case errors.Is(err, context.DeadlineExceeded):
		return Deadline
	case errors.Is(err, context.Canceled):
		return Canceled
	}
	return Internal
}

// codeOf is CodeOf for an *Error, which may be nil.
func codeOf(e *Error) Code {
	if e == nil {
		return OK
	}
	return e.Code
}

// asError returns an *Error for any error except nil, with a text that is short enough to be sent.
func asError(err error) *Error {
	text := err.Error()
	if e, ok := err.(*Error); ok { //nolint:errorlint // The text of a wrapped Error would be lost.
		text = e.Text
	}
	code := CodeOf(err)
	if code == OK || code >= numCodes {
		code = Internal // The code is invalid.
	}
	return &Error{code, shorten(text)}
}

// shorten returns at most maxText bytes of a text, as valid UTF-8.
func shorten(text string) string {
	return strings.ToValidUTF8(excerpt.Head(text, maxText, ""), "?")
}

func errorf(code Code, format string, args ...any) *Error {
	return &Error{code, fmt.Sprintf(format, args...)}
}

// contextError returns the Error for a context that is done.
func contextError(ctx context.Context) *Error {
	return asError(context.Cause(ctx))
}
