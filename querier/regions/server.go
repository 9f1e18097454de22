package regions

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/cluster/remote"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/scope"
)

const (
	// signEvery is how often a region shows that it works on an answer.
	signEvery = 500 * time.Millisecond
	// sendTimeout is how long another region may take to receive one frame.
	sendTimeout = time.Minute
)

// ServeHTTP answers another region, from the nodes of this one only. The caller must limit the body of the request.
func (r *Regions) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	if scope.Of(req.Context()) != nil {
		http.Error(w, "a user with a scope may not query on behalf of another region", http.StatusForbidden)
		return
	}
	if req.Header.Get(deltasHeader) == "" || req.Header.Get(coverageHeader) == "" {
		host, _, _ := net.SplitHostPort(req.RemoteAddr) // Its requests do not name it.
		r.opts.TooOld("the region that asks from " + host)
		http.Error(w, "the region that asks "+protocol.TooOld, http.StatusBadRequest)
		return
	}
	ctx, account := r.opts.Engine.Account(req.Context())
	defer account.Close()
	body, err := io.ReadAll(accounted{req.Body, account})
	var q *wireRequest
	if err == nil {
		q, err = decodeRequest(body)
	}
	if err != nil {
		status := http.StatusBadRequest
		if querier.KindOf(err) == querier.TooMany {
			status = http.StatusTooManyRequests
		}
		http.Error(w, err.Error(), status)
		return
	}
	r.opts.role().addTo(w.Header())
	engine := r.engineFor(w, req)
	if engine == nil {
		return
	}
	if r.declines(req.Header) {
		w.Header().Set(declinedHeader, "true")
		return
	}
	out := &reply{to: w, control: http.NewResponseController(w), asked: q.messages}
	node := tagged{Node: engine.Counting(engine.Whole()), tag: Tag{q.label, r.opts.Region}, warn: out.warn}
	handle := engine.Serve(node).Handlers()[q.method]
	if handle == nil {
		http.Error(w, fmt.Sprintf("this node does not know the method %q", q.method), http.StatusBadRequest)
		return
	}

	ctx = querier.AskedBy(ctx, querier.Asker{Client: req.RemoteAddr, Rule: engine == r.rules})
	ctx = coverage.Begin(ctx, q.policy())
	w.Header().Set(coverageHeader, "true")

	remote.SetStreamHeaders(w.Header())
	out.buf = fields.AppendText(append(out.buf, version), r.opts.Region)
	stop := remote.KeepAlive(signEvery, out.sign)
	err = handle(ctx, out)
	stop()
	if err != nil {
		return // The stream is broken, so the other region has gone or will find the answer cut off.
	}

	out.cover(r.standbyCoverage().Merge(coverage.Of(ctx)))
	out.buf = append(out.buf, frameEnd)
	_ = out.flush() // As above.
}

// engineFor returns the engine in whose queue a request waits, or nil if it has responded to the request itself.
func (r *Regions) engineFor(w http.ResponseWriter, req *http.Request) *querier.Engine {
	text := req.Header.Get(ruleHeader)
	if text == "" {
		return r.opts.Engine
	}
	at, err := strconv.ParseInt(text, 10, 64)
	switch {
	case err != nil:
		http.Error(w, "the header "+ruleHeader+" must be a time in Unix milliseconds", http.StatusBadRequest)
	case r.opts.Waiting(at):
		w.Header().Set(waitingHeader, "true")
	default:
		return r.rules
	}
	return nil
}

// accounted takes memory for each byte that is read.
type accounted struct {
	io.Reader
	account *querier.Account
}

// Read reads.
func (a accounted) Read(p []byte) (int, error) {
	const copies = 3 // what was read, and while it grows the one before
	n, err := a.Reader.Read(p)
	if full := a.account.Take(copies*int64(n), "another region's request"); full != nil {
		return n, full
	}
	return n, err
}

// reply is a wire.Conn whose answer is the body of a response.
type reply struct {
	to      io.Writer
	control *http.ResponseController
	asked   [][]byte

	mu    sync.Mutex // guards what follows while there are signs of life
	buf   []byte     // what has not been written yet
	spoke bool       // Something was written since the last sign was due.
}

var errNoMore = errors.New("the question has no more messages")

// Recv returns the next message of the question.
func (r *reply) Recv(dst []byte) ([]byte, error) {
	if len(r.asked) == 0 {
		return nil, errNoMore
	}
	msg := append(dst[:0], r.asked[0]...)
	r.asked = r.asked[1:]
	return msg, nil
}

// Send sends a message.
func (r *reply) Send(msg []byte) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.buf = fields.AppendText(append(r.buf, frameMessage), msg)
	return r.flush()
}

// warn adds a warning, which is sent with the next frame.
func (r *reply) warn(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.buf = fields.AppendText(append(r.buf, frameWarning), text)
}

func (r *reply) flush() error {
	_ = r.control.SetWriteDeadline(time.Now().Add(sendTimeout)) // Not all connections have deadlines.
	_, err := r.to.Write(r.buf)
	if r.buf, r.spoke = r.buf[:0], true; err != nil {
		return err
	}
	return r.control.Flush()
}

// sign sends a keep-alive, unless something was written since the last call.
func (r *reply) sign() (err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.spoke {
		r.buf = append(r.buf, frameSign)
		err = r.flush()
	}
	r.spoke = false
	return err
}
