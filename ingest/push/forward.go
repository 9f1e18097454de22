package push

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/intake"
	"github.com/barograph-db/barograph/ingest/push/groups"
	"github.com/barograph-db/barograph/storage/backoff"
	"github.com/barograph-db/barograph/storage/scope"
)

const (
	// forwardMethod forwards a push to the owner of its group.
	forwardMethod = "push.Take"
	// maxResponseBytes is the maximum size of the response to a forwarded push.
	maxResponseBytes = 1 << 20
	// forwardTimeout limits the retries while an owner is unreachable. By then gossip has detected a dead node, and there is
	// another owner.
	forwardTimeout = 8 * time.Second
	// retryInterval is the time between two attempts.
	retryInterval = 200 * time.Millisecond
	// latePush is the delay after which the sender of a push may have given up, and sent a newer one to another node.
	latePush = time.Second
	// cancelTimeout is how long a late push waits for its cancellation, which follows it on the same connection.
	cancelTimeout = 250 * time.Millisecond
)

// requestHead is a request without its body. Later versions may add fields.
type requestHead struct {
	Method string      `json:"method"`
	URL    string      `json:"url"`
	Header http.Header `json:"header"`
	Length int64       `json:"length"`
	// Sent is the time of sending in Unix milliseconds. Older releases omit it.
	Sent int64 `json:"sent,omitempty"`
	// User has sent the push. Older releases ignore it, but users with a scope are not served while the cluster has any.
	User *forwardedUser `json:"user,omitempty"`
}

// forwardedUser is a user as the receiving node knows it. The owner's configuration may differ during a rollout.
type forwardedUser struct {
	Name             string `json:"name"`
	Tenant           string `json:"tenant,omitempty"`
	Scope            []byte `json:"scope,omitempty"`
	ActiveSeries     int    `json:"active_series,omitempty"`
	SamplesPerSecond int    `json:"samples_per_second,omitempty"`
}

func forwardUser(u *scope.User) *forwardedUser {
	if u == nil {
		return nil
	}
	return &forwardedUser{u.Name, u.Tenant, groups.EncodeScope(u.Scope), u.Limits.ActiveSeries, u.Limits.SamplesPerSecond}
}

func (f *forwardedUser) decode(cache *scopes) (*scope.User, error) {
	if f == nil {
		return nil, nil
	}
	s, err := cache.decode(f.Scope)
	limits := scope.Limits{ActiveSeries: f.ActiveSeries, SamplesPerSecond: f.SamplesPerSecond}
	return &scope.User{Name: f.Name, Tenant: f.Tenant, Scope: s, Limits: limits}, err
}

// responseHead is a response without its body.
type responseHead struct {
	Status int         `json:"status"`
	Header http.Header `json:"header"`
}

// route stores a push on this node if that owns its group, and forwards it otherwise.
func (c *Cluster) route(w http.ResponseWriter, r *http.Request) {
	g := c.gateway.Load()
	key, ok := g.groupHash(r)
	late := c.sharing.PausedWithin(latePush) // It may have waited in a socket.
	switch owner, known := c.sharing.GroupOwner(key); {
	case !ok:
		g.ServeHTTP(w, r) // It responds with the error.
	case !known || owner == c.peers.Self() && !late:
		c.accept(w, r, key)
	default:
		c.forward(w, r, key, late)
	}
}

// groupHash returns the hash of a request's group, or false if the URL names none that its user may change.
func (g *Gateway) groupHash(r *http.Request) (uint64, bool) {
	group, err := g.groupOf(r.URL.Path, scope.Of(r.Context()))
	return group.Hash(), err == nil
}

// accept stores a push on this node, even if its client leaves meanwhile.
func (c *Cluster) accept(w http.ResponseWriter, r *http.Request, key uint64) {
	g := c.gateway.Load()
	// A push on this replica alone would be unknown to the next owner of the group, which would repeat older values after it.
	if !c.sharing.SeesMajority() || c.isolated() {
		q := g.opts.Intake.BeginPriority("push", w, r)
		defer q.End()
		q.Fail(&ingest.Error{Reason: ingest.StoreUnavailable, Err: errMinority})
		return
	}
	notifyOwner := func() {
		if owner, ok := c.sharing.GroupOwner(key); !ok || owner != c.peers.Self() {
			c.sharing.Fence().Invalidate()
		}
	}
	notifyOwner()
	defer notifyOwner()
	Detached(g).ServeHTTP(w, r)
}

// forward sends a push to the owner of its group, and returns the owner's response. While the owner is unreachable it
// retries, with a new owner once there is one. If a push is stored twice, the second time has the same values and a
// later timestamp. A push that is late is dropped if its client has given up.
func (c *Cluster) forward(w http.ResponseWriter, r *http.Request, key uint64, late bool) {
	q := c.gateway.Load().opts.Intake.BeginPriority("push_forwarded", w, r)
	defer q.End()
	var body []byte
	if r.Method != http.MethodDelete {
		var err error
		if body, err = q.Body(intake.Identity); err != nil {
			q.Fail(err)
			return
		}
	}
	if late && !backoff.Sleep(r.Context(), cancelTimeout) {
		q.Fail(&ingest.Error{Reason: ingest.StoreUnavailable, Err: errLatePush})
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), forwardTimeout)
	defer cancel()
	var a responseHead
	var text []byte
	for {
		owner, _ := c.sharing.GroupOwner(key)
		if owner == c.peers.Self() {
			again := r.Clone(r.Context())
			again.Body, again.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
			buffered := newResponseBuffer()
			c.accept(buffered, again, key)
			a, text = buffered.responseHead, buffered.body.Bytes()
			break
		}
		var err error
		if a, text, err = c.send(ctx, owner, r, body); err == nil {
			break
		}
		if code := rpc.CodeOf(err); code != rpc.Unavailable && code != rpc.Deadline && code != rpc.Canceled || !backoff.Sleep(ctx, retryInterval) {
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
	q.Respond(a.Status, a.Header.Get("Content-Type"), text)
}

var (
	errOwner    = errors.New("can't reach the node that owns this group of pushed metrics")
	errMinority = errors.New("this node can't reach most other nodes, which may have taken over its groups of pushed metrics")
	errLatePush = errors.New("the push was delayed, and its sender has given up")
)

// whileAlive returns a context that ends when gossip declares a node dead.
func (c *Cluster) whileAlive(ctx context.Context, node placement.NodeID) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	watch := time.AfterFunc(retryInterval, func() { // Most pushes are done by then.
		defer cancel()
		for c.peers.Alive(node) {
			if !backoff.Sleep(ctx, retryInterval) {
				return
			}
		}
	})
	return ctx, func() { watch.Stop(); cancel() }
}

// send sends a push to another node. It cancels the push if that node is declared dead: should it only be frozen, it must
// not store the push after newer ones.
func (c *Cluster) send(ctx context.Context, to placement.NodeID, r *http.Request, body []byte) (a responseHead, text []byte, err error) {
	header := http.Header{} // Other headers are not forwarded, especially no passwords.
	for _, name := range []string{"Content-Type", "Content-Encoding"} {
		if values := r.Header.Values(name); len(values) > 0 {
			header[name] = values
		}
	}
	head, err := json.Marshal(requestHead{r.Method, r.URL.RequestURI(), header, int64(len(body)), time.Now().UnixMilli(), forwardUser(scope.UserOf(ctx))})
	if err != nil {
		return a, nil, err
	}
	ctx, cancel := c.whileAlive(ctx, to)
	defer cancel()
	stream, err := c.peers.Open(ctx, to, forwardMethod)
	if err != nil {
		return a, nil, err
	}
	defer stream.Close()
	if err = stream.Send(head); err == nil {
		err = sendBody(stream, body)
	}
	if err == nil {
		err = stream.CloseSend()
	}
	if err != nil && !errors.Is(err, io.EOF) { // The node may reject a push before it has read the whole body.
		return a, nil, err
	}
	response, err := stream.Recv(nil)
	if err != nil {
		return a, nil, err
	}
	if err = json.Unmarshal(response, &a); err != nil {
		return a, nil, err
	}
	text, err = stream.Recv(nil)
	if errors.Is(err, io.EOF) {
		return a, nil, nil
	}
	return a, text, err
}

// serveForwarded handles a forwarded push. It is never forwarded again: while nodes disagree on the owner of a group, any of
// them can accept a push.
func (c *Cluster) serveForwarded(ctx context.Context, _ rpc.Identity, stream rpc.Stream) error {
	g := c.gateway.Load()
	if g == nil {
		return errNotAccepting
	}
	data, err := stream.Recv(nil)
	if err != nil {
		return err
	}
	var head requestHead
	if err := json.Unmarshal(data, &head); err != nil {
		return &rpc.Error{Code: rpc.Invalid, Text: err.Error()}
	}
	u, err := url.ParseRequestURI(head.URL)
	if err != nil {
		return &rpc.Error{Code: rpc.Invalid, Text: err.Error()}
	}
	user, err := head.User.decode(&g.scopes)
	if err != nil {
		return &rpc.Error{Code: rpc.Invalid, Text: err.Error()}
	}
	// A wrong clock only causes a needless wait.
	late := c.sharing.PausedWithin(latePush) || head.Sent != 0 && time.Since(time.UnixMilli(head.Sent)) >= latePush
	if late && !backoff.Sleep(ctx, cancelTimeout) {
		return &rpc.Error{Code: rpc.Unavailable, Text: errLatePush.Error()}
	}
	body := newStreamBody(stream, head.Length)
	defer func() { _ = body.Close() }() // It only releases the buffer.
	r, err := http.NewRequestWithContext(scope.WithUser(ctx, user), head.Method, "/", body)
	if err != nil {
		return &rpc.Error{Code: rpc.Invalid, Text: err.Error()}
	}
	r.URL, r.RequestURI, r.Header, r.ContentLength = u, head.URL, head.Header, head.Length
	response := newResponseBuffer()
	key, _ := g.groupHash(r)
	c.accept(response, r, key)
	if data, err = json.Marshal(response.responseHead); err != nil {
		return err
	}
	return errors.Join(stream.Send(data), stream.Send(response.body.Bytes()))
}

// responseBuffer is an http.ResponseWriter that keeps a short response in memory.
type responseBuffer struct {
	responseHead
	body bytes.Buffer
}

func newResponseBuffer() *responseBuffer {
	return &responseBuffer{responseHead: responseHead{Header: http.Header{}}}
}

// Header implements http.ResponseWriter.
func (a *responseBuffer) Header() http.Header { return a.responseHead.Header }

// WriteHeader implements http.ResponseWriter.
func (a *responseBuffer) WriteHeader(status int) {
	if a.Status == 0 {
		a.Status = status
	}
}

// Write implements http.ResponseWriter. It discards everything after maxResponseBytes bytes.
func (a *responseBuffer) Write(p []byte) (int, error) {
	a.WriteHeader(http.StatusOK)
	a.body.Write(p[:min(len(p), maxResponseBytes-a.body.Len())])
	return len(p), nil
}
