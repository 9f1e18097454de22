package rpc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime/debug"
)

// Class is a group of methods whose requests share a connection.
type Class uint8

// The classes.
const (
	Interactive Class = iota // small and urgent: writes, queries, control
	Bulk                     // large: copies, streamed results
	numClasses
)

func (c Class) String() string {
	switch c {
	case Interactive:
		return "interactive"
	case Bulk:
		return "bulk"
	}
	return fmt.Sprintf("class(%d)", uint8(c))
}

// windows has how many bytes of a stream this node buffers before they are received, by class.
var windows = [numClasses]uint32{Interactive: 256 << 10, Bulk: 1 << 20}

// Method describes a method. All nodes must have the same description.
type Method struct {
	Name  string // at most 128 bytes, as "leaf.Select"
	Class Class
	// MaxMessage is the maximum size of a message in either direction, in bytes; default 1 MiB.
	MaxMessage int
}

// Stream is one end of a request. One goroutine may send while another one receives.
type Stream interface {
	// Send sends a message, and keeps no reference to it. It blocks while the other side does not receive. If the
	// handler has returned, it returns io.EOF, and Recv returns the handler's error.
	Send(msg []byte) error
	// Recv appends the next message to dst[:0]. After the last one it returns io.EOF if the other side has finished
	// normally.
	Recv(dst []byte) ([]byte, error)
	// CloseSend tells the other side that there are no more messages. A handler need not call it; it can just return.
	CloseSend() error
}

// ClientStream is the caller's end of a request.
type ClientStream interface {
	Stream
	// Close cancels the request if it has not ended, and releases its resources. It may be called at any time, and more
	// than once. It is not needed if everything was received.
	Close()
}

// Handler serves a request. The caller receives its error as an *Error. The stream ends when the Handler returns, and
// ctx is done when the caller has cancelled or its connection is lost.
type Handler func(ctx context.Context, from Identity, s Stream) error

// Unary returns the Handler for a method with one message in each direction, as Call expects. f must not keep a
// reference to req: its memory is reused for other requests.
func Unary(f func(ctx context.Context, from Identity, req []byte) ([]byte, error)) Handler {
	return func(ctx context.Context, from Identity, s Stream) error {
		var req []byte
		var err error
		own, isOwn := s.(*stream)
		if isOwn {
			pool := &own.link.t.buffers
			req, err = own.recv(nil, pool)
			defer pool.put(req) // The response may refer to it.
		} else {
			req, err = s.Recv(nil)
		}
		if errors.Is(err, io.EOF) {
			return &Error{Invalid, "a request without a message"}
		}
		if err != nil {
			return err
		}
		resp, err := f(ctx, from, req)
		if err != nil {
			return err
		}
		if isOwn {
			return own.send(resp, writeWithNext) // It is sent together with the status.
		}
		return s.Send(resp)
	}
}

// method is a registered Method.
type method struct {
	Method
	handler Handler
}

// call runs the handler. If it panics, only the request fails.
func (t *Transport) call(m *method, from Identity, s *stream) (err error) {
	defer func() {
		if p := recover(); p != nil {
			t.metrics.panics.Inc()
			t.opts.Logger.Error("RPC handler panicked", "method", m.Name, "panic", p, "stack", string(debug.Stack()))
			err = errorf(Internal, "%s panicked: %v", m.Name, p)
		}
	}()
	return m.handler(s.ctx, from, s)
}
