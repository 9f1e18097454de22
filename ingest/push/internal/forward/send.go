package forward

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"time"

	"github.com/klauspost/compress/s2"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/intake"
	"github.com/barograph-db/barograph/ingest/internal/buffers"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/scope"
)

// outgoing is a push that is being forwarded.
type outgoing struct {
	*http.Request
	key    uint64
	header http.Header // Other headers are not forwarded, especially no passwords.
	body   []byte
	pooled *[]byte // has the body if that was compressed here
}

// forward sends a push to the owner of its group, and returns the owner's response. A push that is late is dropped if its client
// has given up.
func (c *Router) forward(w http.ResponseWriter, r *http.Request, key uint64, late bool) {
	in := c.gateway.Load().Intake
	q := in.BeginPriority("push_forwarded", w, r)
	defer q.End()

	push := &outgoing{Request: r, key: key, header: http.Header{}}
	defer func() { buffers.Put(push.pooled) }()
	if err := push.read(q, in.Limits().Options().DecodedBytes); err != nil {
		q.Fail(err)
		return
	}
	if late && !backoff.Sleep(r.Context(), cancelTimeout) {
		q.Fail(&ingest.Error{Reason: ingest.StoreUnavailable, Err: errLatePush})
		return
	}

	response, text, err := c.deliver(push)
	if err != nil {
		q.Fail(&ingest.Error{Reason: ingest.StoreUnavailable, Err: fmt.Errorf("%w: %w", errOwner, err)})
		return
	}
	maps.Copy(w.Header(), response.Header)
	if len(text) == 0 {
		q.Done(response.Status)
		return
	}
	q.Respond(response.Status, response.Header.Get("Content-Type"), text)
}

// read reads the body, and compresses it as a Snappy block unless the client has compressed it. All releases decode that, up to
// maxDecodedBytes.
func (o *outgoing) read(q *intake.Request, maxDecodedBytes int64) (err error) {
	for _, name := range []string{"Content-Type", "Content-Encoding"} {
		if values := o.Header.Values(name); len(values) > 0 {
			o.header[name] = values
		}
	}
	if o.Method == http.MethodDelete {
		return nil
	}
	if o.body, err = q.Body(intake.Identity); err != nil {
		return err
	}
	if len(o.body) == 0 || int64(len(o.body)) > maxDecodedBytes || Encoding(o.Request) != intake.Identity {
		return nil
	}

	scratch := buffers.Scratch(s2.MaxEncodedLen(len(o.body)))
	defer buffers.Put(scratch)
	compressed := s2.EncodeSnappy((*scratch)[:cap(*scratch)], o.body)
	q.Free()
	o.pooled = buffers.Get(buffers.RoundUp(len(compressed)))
	o.body = append(*o.pooled, compressed...)
	o.header["Content-Encoding"] = []string{string(intake.Snappy)}
	return q.Take(int64(len(o.body)))
}

// Encoding returns how the body of a push is compressed. A Pushgateway takes one of a name that it does not know as it is.
func Encoding(r *http.Request) intake.Encoding {
	switch name := intake.Encoding(strings.ToLower(strings.TrimSpace(r.Header.Get("Content-Encoding")))); name {
	case intake.Gzip, intake.Snappy, intake.Zstd:
		return name
	}
	return intake.Identity
}

// deliver retries while the owner is unreachable, with a new owner once there is one. If a push is stored twice, the second time
// has the same values and a later timestamp.
func (c *Router) deliver(push *outgoing) (responseHead, []byte, error) {
	ctx, began := context.WithoutCancel(push.Context()), time.Now()
	for {
		owner, _ := c.sharing.GroupOwner(push.key)
		if owner == c.peers.Self() {
			local := push.Clone(push.Context())
			local.Header, local.Body, local.ContentLength = push.header, io.NopCloser(bytes.NewReader(push.body)), int64(len(push.body))
			response := newResponseBuffer()
			c.accept(response, local, push.key)
			return response.responseHead, response.body.Bytes(), nil
		}

		response, text, err := c.send(ctx, owner, push)
		code := rpc.CodeOf(err)
		temporary := code == rpc.Unavailable || code == rpc.Deadline || code == rpc.Canceled
		if err == nil || !temporary || time.Since(began)+retryInterval >= retryTimeout {
			return response, text, err
		}
		time.Sleep(retryInterval)
	}
}

// WhileAlive returns a context that ends when gossip declares a node dead, or after a timeout.
func WhileAlive(ctx context.Context, p peers.Peers, node placement.NodeID, timeout time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	watch := time.AfterFunc(retryInterval, func() { // Most calls are done by then.
		defer cancel()
		for p.Alive(node) {
			if !backoff.Sleep(ctx, retryInterval) {
				return
			}
		}
	})
	return ctx, func() { watch.Stop(); cancel() }
}

// send sends a push to another node. It cancels the push if that node is declared dead: should it only be frozen, it must
// not store the push after newer ones.
func (c *Router) send(ctx context.Context, to placement.NodeID, push *outgoing) (response responseHead, text []byte, err error) {
	head, err := json.Marshal(requestHead{
		Method: push.Method, URL: push.URL.RequestURI(), Header: push.header, Length: int64(len(push.body)),
		Sent: time.Now().UnixMilli(), User: forwardUser(scope.UserOf(ctx)),
	})
	if err != nil {
		return response, nil, err
	}
	ctx, cancel := WhileAlive(ctx, c.peers, to, responseTimeout)
	defer cancel()
	stream, err := c.peers.Open(ctx, to, method)
	if err != nil {
		return response, nil, err
	}
	defer stream.Close()

	if err = stream.Send(head); err == nil {
		_, err = Writer{stream}.Write(push.body)
	}
	if err == nil {
		err = stream.CloseSend()
	}
	if err != nil && !errors.Is(err, io.EOF) { // The node may reject a push before it has read the whole body.
		return response, nil, err
	}

	if head, err = stream.Recv(nil); err != nil {
		return response, nil, err
	}
	if err = json.Unmarshal(head, &response); err != nil {
		return response, nil, err
	}
	if text, err = stream.Recv(nil); errors.Is(err, io.EOF) {
		return response, nil, nil
	}
	return response, text, err
}
