package node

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
	"slices"
	"sync"
	"time"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/intake"
	"github.com/barograph-db/barograph/ingest/push/groups"
	"github.com/barograph-db/barograph/ingest/share/lists"
)

const (
	// pushMethod forwards a push to the owner of its group.
	pushMethod = "push.Take"
	// partMethod asks a node for the metrics or the list of its groups.
	partMethod = "push.Part"
	// partTime is the timeout for all nodes together.
	partTime = 10 * time.Second
	// pushPart is the size of the messages with a push's body.
	pushPart = 512 << 10
	// maxPushAnswer is the maximum size of the answer to a push in bytes.
	maxPushAnswer = 1 << 20
	// ownerTime is the maximum time for retries when an owner is unreachable. Gossip detects a dead node within 5 s,
	// and then there is another owner.
	ownerTime = 8 * time.Second
	// ownerPause is the pause between two attempts.
	ownerPause = 200 * time.Millisecond
	// latePush is the delay after which the sender of a push may have given up, and sent a newer one to another node.
	latePush = time.Second
	// cancelTimeout is how long a late push waits for its cancellation, which follows it on the same connection.
	cancelTimeout = 250 * time.Millisecond
)

// pushForwarding handles forwarded requests of other nodes. It is nil until the node accepts pushes.
type pushForwarding struct {
	own http.Handler // handles pushes to groups of this node
	// hash returns the hash of a request's group. If it returns false, own responds with the error.
	hash   func(*http.Request) (uint64, bool)
	part   func(ctx context.Context, api bool) ([]byte, error)
	intake *intake.Intake
}

// pushHead is a request without its body. Later versions may add fields.
type pushHead struct {
	Method string      `json:"method"`
	URL    string      `json:"url"`
	Header http.Header `json:"header"`
	Length int64       `json:"length"`
	// Sent is the time of sending in Unix milliseconds. Older releases omit it.
	Sent int64 `json:"sent,omitempty"`
}

// pushAnswer is an answer without its body.
type pushAnswer struct {
	Status int         `json:"status"`
	Header http.Header `json:"header"`
}

// agreedLists are the replicated lists of the series in pushed groups.
type agreedLists struct {
	state *lists.State
	lists *lists.Lists
}

// pushedProtocol is the version of the protocol between nodes from which on a node can read these lists.
const pushedProtocol = 4

func newAgreedLists(r *member) agreedLists {
	return agreedLists{r.pushed, lists.New(lists.Options{
		ReadByAll: func() bool {
			// AllSpeak is false if a node has been down since this one started. But if there are lists, all nodes can
			// read them.
			n, _, _ := r.pushed.Size()
			return n > 0 || r.cluster.AllSpeak(pushedProtocol)
		},
		Propose: func(ctx context.Context, command []byte) ([]byte, error) {
			return r.cluster.Propose(ctx, lists.StateName, command)
		},
	})}
}

// Put implements groups.Lists.
func (l agreedLists) Put(ctx context.Context, g groups.Group, list []byte) error {
	err := l.lists.Put(ctx, string(g), list)
	if len(list) == 0 && errors.Is(err, lists.ErrOlder) {
		return nil // There are no lists.
	}
	if errors.Is(err, lists.ErrFull) {
		err = fmt.Errorf("%w: %w", groups.ErrFull, err)
	}
	return err
}

// Get implements groups.Lists.
func (l agreedLists) Get(g groups.Group) []byte { return l.state.Get(string(g)) }

// Bytes implements groups.Lists.
func (l agreedLists) Bytes() int {
	_, bytes, _ := l.state.Size()
	return bytes
}

// All implements groups.Lists.
func (l agreedLists) All() iter.Seq2[groups.Group, []byte] {
	return func(yield func(groups.Group, []byte) bool) {
		for g, list := range l.state.All() {
			if !yield(groups.Group(g), list) {
				return
			}
		}
	}
}

// parts asks the other nodes for their groups.
func (s *sharing) parts(ctx context.Context, api bool) ([][]byte, error) {
	nodes := s.groups.Load().Nodes()
	parts, errs := make([][]byte, len(nodes)), make([]error, len(nodes))
	ctx, cancel := context.WithTimeout(ctx, partTime)
	defer cancel()
	var asked sync.WaitGroup
	for i, n := range nodes {
		if n.ID != s.member.cluster.Self() {
			asked.Go(func() {
				if parts[i], errs[i] = s.part(ctx, n.ID, api); errs[i] != nil {
					errs[i] = fmt.Errorf("the pushed groups of node %s: %w", n.ID, errs[i])
				}
			})
		}
	}
	asked.Wait()
	return slices.DeleteFunc(parts, func(p []byte) bool { return p == nil }), errors.Join(errs...)
}

func (s *sharing) part(ctx context.Context, node placement.NodeID, api bool) ([]byte, error) {
	stream, err := s.member.cluster.Open(ctx, node, partMethod)
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	what := byte(0)
	if api {
		what = 1
	}
	if err := errors.Join(stream.Send([]byte{what}), stream.CloseSend()); err != nil {
		return nil, err
	}
	return io.ReadAll(&messages{stream: stream})
}

// take starts to accept pushes. own handles those for groups of this node, and others are forwarded to the owners of
// their groups.
func (s *sharing) take(own pushForwarding) http.Handler {
	s.pushes.Store(&own)
	s.mu.Lock()
	s.mu.takes = true
	s.mu.Unlock()
	s.update()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		key, ok := own.hash(r)
		late := s.pauses.Within(latePush, time.Now()) // It may have waited in a socket.
		if owner, known := s.groups.Load().Owner(key); !ok {
			own.own.ServeHTTP(w, r)
		} else if !known || owner == s.member.cluster.Self() && !late {
			s.accept(w, r, key)
		} else {
			s.forward(w, r, key, late)
		}
	})
}

// accept stores a push on this node, even if its client leaves meanwhile.
func (s *sharing) accept(w http.ResponseWriter, r *http.Request, key uint64) {
	own := s.pushes.Load()
	if !s.majority.Load() {
		q := own.intake.Begin("push", w, r)
		defer q.End()
		q.Fail(&ingest.Error{Reason: ingest.StoreUnavailable, Err: errMinority})
		return
	}
	notifyOwner := func() {
		if !s.owns(key) {
			s.fence.Invalidate()
		}
	}
	notifyOwner()
	defer notifyOwner()
	detached(own.own).ServeHTTP(w, r)
}

// forward sends a push to the owner of its group, and returns the owner's answer. While the owner is unreachable it
// retries, with a new owner once there is one. If a push is stored twice, the second time has the same values and a
// later timestamp. A push that is late is dropped if its client has given up.
func (s *sharing) forward(w http.ResponseWriter, r *http.Request, key uint64, late bool) {
	q := s.pushes.Load().intake.Begin("push_forwarded", w, r)
	defer q.End()
	var body []byte
	if r.Method != http.MethodDelete {
		var err error
		if body, err = q.Body(intake.Identity); err != nil {
			q.Fail(err)
			return
		}
	}
	if late && !pauseFor(r.Context(), cancelTimeout) {
		q.Fail(&ingest.Error{Reason: ingest.StoreUnavailable, Err: errLatePush})
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), ownerTime)
	defer cancel()
	var a pushAnswer
	var text []byte
	for {
		owner, _ := s.groups.Load().Owner(key)
		if owner == s.member.cluster.Self() {
			again := r.Clone(r.Context())
			again.Body, again.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
			kept := newKeptAnswer()
			s.accept(kept, again, key)
			a, text = kept.pushAnswer, kept.body.Bytes()
			break
		}
		var err error
		if a, text, err = s.send(ctx, owner, r, body); err == nil {
			break
		}
		if code := rpc.CodeOf(err); code != rpc.Unavailable && code != rpc.Deadline && code != rpc.Canceled || !pauseFor(ctx, ownerPause) {
			q.Fail(&ingest.Error{Reason: ingest.StoreUnavailable, Err: fmt.Errorf("%w: %w", errOwner, err)})
			return
		}
	}
	for name, values := range a.Header {
		w.Header()[name] = values
	}
	if len(text) == 0 {
		q.Done(a.Status)
		return
	}
	q.Answer(a.Status, a.Header.Get("Content-Type"), text)
}

var (
	errOwner    = errors.New("can't reach the node that owns this group of pushed metrics")
	errMinority = errors.New("this node can't reach most other nodes, which may have taken over its groups of pushed metrics")
	errLatePush = errors.New("the push was delayed, and its sender has given up")
)

func pauseFor(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// whileAlive returns a context that ends when gossip declares a node dead.
func (s *sharing) whileAlive(ctx context.Context, node placement.NodeID) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	watch := time.AfterFunc(ownerPause, func() { // Most pushes are done by then.
		defer cancel()
		for s.member.cluster.Alive(node) {
			if !pauseFor(ctx, ownerPause) {
				return
			}
		}
	})
	return ctx, func() { watch.Stop(); cancel() }
}

// send sends a push to another node. It cancels the push if that node is declared dead: should it only be frozen, it must
// not store the push after newer ones.
func (s *sharing) send(ctx context.Context, to placement.NodeID, r *http.Request, body []byte) (a pushAnswer, text []byte, err error) {
	header := http.Header{} // Other headers are not forwarded, especially no passwords.
	for _, name := range []string{"Content-Type", "Content-Encoding"} {
		if values := r.Header.Values(name); len(values) > 0 {
			header[name] = values
		}
	}
	head, err := json.Marshal(pushHead{r.Method, r.URL.RequestURI(), header, int64(len(body)), time.Now().UnixMilli()})
	if err != nil {
		return a, nil, err
	}
	ctx, cancel := s.whileAlive(ctx, to)
	defer cancel()
	stream, err := s.member.cluster.Open(ctx, to, pushMethod)
	if err != nil {
		return a, nil, err
	}
	defer stream.Close()
	if err = stream.Send(head); err == nil {
		err = sendParts(stream, body)
	}
	if err == nil {
		err = stream.CloseSend()
	}
	if err != nil && !errors.Is(err, io.EOF) { // The node may reject a push before it has read the whole body.
		return a, nil, err
	}
	answer, err := stream.Recv(nil)
	if err != nil {
		return a, nil, err
	}
	if err = json.Unmarshal(answer, &a); err != nil {
		return a, nil, err
	}
	text, err = stream.Recv(nil)
	if errors.Is(err, io.EOF) {
		return a, nil, nil
	}
	return a, text, err
}

// servePushes handles forwarded pushes. They are never forwarded again: while nodes disagree on the owner of a group,
// any of them can accept a push.
func (s *sharing) servePushes(calls peers.Peers) {
	calls.Handle(rpc.Method{Name: pushMethod, Class: rpc.Bulk, MaxMessage: maxPushAnswer}, func(ctx context.Context, _ rpc.Identity, stream rpc.Stream) error {
		own := s.pushes.Load()
		if own == nil {
			return &rpc.Error{Code: rpc.Unavailable, Text: "this node takes no pushes yet"}
		}
		data, err := stream.Recv(nil)
		if err != nil {
			return err
		}
		var head pushHead
		if err := json.Unmarshal(data, &head); err != nil {
			return &rpc.Error{Code: rpc.Invalid, Text: err.Error()}
		}
		u, err := url.ParseRequestURI(head.URL)
		if err != nil {
			return &rpc.Error{Code: rpc.Invalid, Text: err.Error()}
		}
		// A wrong clock only causes a needless wait.
		late := s.pauses.Within(latePush, time.Now()) || head.Sent != 0 && time.Since(time.UnixMilli(head.Sent)) >= latePush
		if late && !pauseFor(ctx, cancelTimeout) {
			return &rpc.Error{Code: rpc.Unavailable, Text: errLatePush.Error()}
		}
		r, err := http.NewRequestWithContext(ctx, head.Method, "/", &messages{stream: stream})
		if err != nil {
			return &rpc.Error{Code: rpc.Invalid, Text: err.Error()}
		}
		r.URL, r.RequestURI, r.Header, r.ContentLength = u, head.URL, head.Header, head.Length
		answer := newKeptAnswer()
		key, _ := own.hash(r)
		s.accept(answer, r, key)
		if data, err = json.Marshal(answer.pushAnswer); err != nil {
			return err
		}
		return errors.Join(stream.Send(data), stream.Send(answer.body.Bytes()))
	})
	calls.Handle(rpc.Method{Name: partMethod, Class: rpc.Bulk}, func(ctx context.Context, _ rpc.Identity, stream rpc.Stream) error {
		own := s.pushes.Load()
		if own == nil {
			return &rpc.Error{Code: rpc.Unavailable, Text: "this node takes no pushes yet"}
		}
		what, err := stream.Recv(nil)
		if err != nil {
			return err
		}
		text, err := own.part(ctx, len(what) > 0 && what[0] == 1)
		if err != nil {
			return err
		}
		return sendParts(stream, text)
	})
}

// sendParts sends b, split into messages.
func sendParts(to rpc.Stream, b []byte) error {
	for part := range slices.Chunk(b, pushPart) {
		if err := to.Send(part); err != nil {
			return err
		}
	}
	return nil
}

// messages reads the messages of a stream as one body.
type messages struct {
	stream rpc.Stream
	buffer []byte
	rest   []byte
}

// Read implements io.Reader.
func (b *messages) Read(p []byte) (int, error) {
	for len(b.rest) == 0 {
		var err error
		if b.buffer, err = b.stream.Recv(b.buffer); err != nil {
			return 0, err
		}
		b.rest = b.buffer
	}
	n := copy(p, b.rest)
	b.rest = b.rest[n:]
	return n, nil
}

// keptAnswer is an http.ResponseWriter that keeps a short answer in memory.
type keptAnswer struct {
	pushAnswer
	body bytes.Buffer
}

func newKeptAnswer() *keptAnswer { return &keptAnswer{pushAnswer: pushAnswer{Header: http.Header{}}} }

// Header implements http.ResponseWriter.
func (a *keptAnswer) Header() http.Header { return a.pushAnswer.Header }

// WriteHeader implements http.ResponseWriter.
func (a *keptAnswer) WriteHeader(status int) {
	if a.Status == 0 {
		a.Status = status
	}
}

// Write implements http.ResponseWriter. It discards everything after maxPushAnswer bytes.
func (a *keptAnswer) Write(p []byte) (int, error) {
	a.WriteHeader(http.StatusOK)
	a.body.Write(p[:min(len(p), maxPushAnswer-a.body.Len())])
	return len(p), nil
}
