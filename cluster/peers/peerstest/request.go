package peerstest

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
)

// Handle implements peers.Peers.
func (n *Node) Handle(m rpc.Method, h rpc.Handler) {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	n.handlers[m.Name] = h
}

// Call implements peers.Peers.
func (n *Node) Call(ctx context.Context, to placement.NodeID, method string, request []byte) ([]byte, error) {
	responses, err := n.request(ctx, to, method, [][]byte{slices.Clone(request)})
	if err != nil {
		return nil, err
	}
	if len(responses) != 1 {
		return nil, &rpc.Error{Code: rpc.Internal, Text: method + " did not answer with one message"}
	}
	return responses[0], nil
}

// Open implements peers.Peers.
func (n *Node) Open(ctx context.Context, to placement.NodeID, method string) (rpc.ClientStream, error) {
	return &clientStream{request: func(messages [][]byte) ([][]byte, error) { return n.request(ctx, to, method, messages) }}, nil
}

// request passes messages to a handler of another node. It returns the handler's messages, and its error as an *rpc.Error.
func (n *Node) request(ctx context.Context, to placement.NodeID, method string, messages [][]byte) ([][]byte, error) {
	n.cluster.mu.Lock()
	target := n.reachableLocked(to)
	if target == nil {
		n.cluster.mu.Unlock()
		return nil, n.awaitReturn(ctx, to)
	}
	handler, uptime := target.handlers[method], target.uptime
	n.cluster.mu.Unlock()

	if handler == nil {
		return nil, &rpc.Error{Code: rpc.NotFound, Text: "the node has no method " + method}
	}

	// The handler ends with the request, or with its node.
	serving, cancel := context.WithCancel(ctx)
	defer cancel()
	stopWatching := context.AfterFunc(uptime, cancel)
	defer stopWatching()

	s := &stream{incoming: messages}
	err := handler(serving, rpc.Identity{Node: n.id}, s)
	if uptime.Err() != nil {
		return nil, n.awaitReturn(ctx, to)
	}
	return s.sent, transmitted(err)
}

// awaitReturn waits for as long as a node is unreachable, and returns the error of a request that got no answer from it.
func (n *Node) awaitReturn(ctx context.Context, id placement.NodeID) error {
	for changed := n.Changed(); !n.Alive(id); changed = n.Changed() {
		select {
		case <-changed:
		case <-ctx.Done():
			return transmitted(ctx.Err())
		}
	}
	return &rpc.Error{Code: rpc.Unavailable, Text: "the connection was reset"}
}

// transmitted returns what is left of an error on another node: its code and its text.
func transmitted(err error) error {
	if _, isPlain := err.(*rpc.Error); isPlain || err == nil { //nolint:errorlint // A wrapped Error needs the text of its wrapper.
		return err
	}
	return &rpc.Error{Code: rpc.CodeOf(err), Text: err.Error()}
}

// stream is an end of a request whose incoming messages are all known.
type stream struct{ incoming, sent [][]byte }

// Send implements rpc.Stream.
func (s *stream) Send(message []byte) error {
	s.sent = append(s.sent, slices.Clone(message))
	return nil
}

// Recv implements rpc.Stream.
func (s *stream) Recv(dst []byte) ([]byte, error) {
	if len(s.incoming) == 0 {
		return nil, io.EOF
	}
	message := s.incoming[0]
	s.incoming = s.incoming[1:]
	return append(dst[:0], message...), nil
}

// CloseSend implements rpc.Stream.
func (*stream) CloseSend() error { return nil }

// clientStream is the caller's end of a request. It collects messages until the first Recv.
type clientStream struct {
	stream
	request func(messages [][]byte) ([][]byte, error) // nil once it has been called
	err     error                                     // of the request
}

// Send implements rpc.Stream. It fails once the handler has run.
func (s *clientStream) Send(message []byte) error {
	if s.request == nil {
		return io.EOF
	}
	return s.stream.Send(message)
}

// Recv implements rpc.Stream. The handler's error follows its messages.
func (s *clientStream) Recv(dst []byte) ([]byte, error) {
	if s.request != nil {
		s.incoming, s.err = s.request(s.sent)
		s.request = nil
	}

	message, err := s.stream.Recv(dst)
	if errors.Is(err, io.EOF) && s.err != nil {
		return nil, s.err
	}
	return message, err
}

// Close implements rpc.ClientStream.
func (*clientStream) Close() {}
