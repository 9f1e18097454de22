package forward

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/admission"
	"github.com/barograph-db/barograph/ingest/intake"
	"github.com/barograph-db/barograph/ingest/share"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/scope"
)

const (
	// method forwards a push to the owner of its group.
	method = "push.Take"
	// maxResponseBytes is the maximum size of the response to a forwarded push.
	maxResponseBytes = 1 << 20
	// retryTimeout limits the retries while an owner is unreachable. By then gossip has detected a dead node, and there is
	// another owner.
	retryTimeout = 8 * time.Second
	// retryInterval is the time between two attempts.
	retryInterval = 200 * time.Millisecond
	// responseTimeout lets a live owner admit a push at the last moment, and then store it.
	responseTimeout = admission.MaxPushWait + 5*time.Second
	// latePush is the delay after which the sender of a push may have given up, and sent a newer one to another node.
	latePush = time.Second
	// cancelTimeout is how long a late push waits for its cancellation, which follows it on the same connection.
	cancelTimeout = 250 * time.Millisecond
)

// ErrNotAccepting is the error of RPC methods before the node has a Gateway.
var ErrNotAccepting = &rpc.Error{Code: rpc.Unavailable, Text: "this node takes no pushes yet"}

var (
	errOwner    = errors.New("can't reach the node that owns this group of pushed metrics")
	errMinority = errors.New("this node can't reach most other nodes, which may have taken over its groups of pushed metrics")
	errLatePush = errors.New("the push was delayed, and its sender has given up")
)

// Gateway is what accepts pushes on this node.
type Gateway struct {
	// Handler stores a push, even if its client leaves meanwhile.
	Handler http.Handler
	Intake  *intake.Intake
	// GroupHash returns the hash of a request's group, or false if the URL names none that its user may change.
	GroupHash   func(*http.Request) (uint64, bool)
	DecodeScope func([]byte) (*scope.Scope, error)
}

// Router stores a push on this node if that owns its group, and forwards it otherwise.
type Router struct {
	peers   peers.Peers
	sharing *share.Sharing
	// isolated reports whether writes would reach only this node, and so miss their quorum.
	isolated func() bool
	gateway  atomic.Pointer[Gateway] // nil until the node accepts pushes
}

// NewRouter registers the method for other nodes. It fails until Accept is called.
func NewRouter(p peers.Peers, sharing *share.Sharing, isolated func() bool) *Router {
	c := &Router{peers: p, sharing: sharing, isolated: isolated}
	p.Handle(rpc.Method{Name: method, Class: rpc.Bulk, MaxMessage: maxResponseBytes}, c.serveForwarded)
	return c
}

// Accept makes the router pass pushes to a gateway.
func (c *Router) Accept(g Gateway) { c.gateway.Store(&g) }

// ServeHTTP handles the push of a client. Accept must have been called.
func (c *Router) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	g := c.gateway.Load()
	key, ok := g.GroupHash(r)
	late := c.sharing.PausedWithin(latePush) // It may have waited in a socket.
	switch owner, known := c.sharing.GroupOwner(key); {
	case !ok:
		g.Handler.ServeHTTP(w, r) // It responds with the error.
	case !known || owner == c.peers.Self() && !late:
		c.accept(w, r, key)
	default:
		c.forward(w, r, key, late)
	}
}

// accept stores a push on this node, even if its client leaves meanwhile.
func (c *Router) accept(w http.ResponseWriter, r *http.Request, key uint64) {
	g := c.gateway.Load()
	// A push on this replica alone would be unknown to the next owner of the group, which would repeat older values after it.
	if !c.sharing.SeesMajority() || c.isolated() {
		q := g.Intake.BeginPriority("push", w, r)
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
	g.Handler.ServeHTTP(w, r)
}

// serveForwarded handles a forwarded push. It is never forwarded again.
func (c *Router) serveForwarded(ctx context.Context, _ rpc.Identity, stream rpc.Stream) error {
	g := c.gateway.Load()
	if g == nil {
		return ErrNotAccepting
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
	user, err := head.User.decode(g.DecodeScope)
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
	key, _ := g.GroupHash(r)
	c.accept(response, r, key)
	if data, err = json.Marshal(response.responseHead); err != nil {
		return err
	}
	return errors.Join(stream.Send(data), stream.Send(response.body.Bytes()))
}
