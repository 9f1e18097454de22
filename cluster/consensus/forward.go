package consensus

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"

	"github.com/hashicorp/raft"

	"github.com/barograph-db/barograph/storage/base/excerpt"
)

// Kinds of requests between nodes.
const (
	propose  = 1 // a command, encoded as in the log
	progress = 2 // the indexes that the node has reached
)

// status is the result of a request, as it is sent.
type status uint8

const (
	statusOK status = iota
	statusNoLeader
	statusLost
	statusTooLarge
	statusUnknownState
	statusBusy
	statusClosed
)

// statuses has the name and the error of each status.
var statuses = [...]struct {
	name string
	err  error
}{
	statusOK:           {"ok", nil},
	statusNoLeader:     {"no_leader", ErrNoLeader},
	statusLost:         {"lost", ErrLost},
	statusTooLarge:     {"too_large", ErrTooLarge},
	statusUnknownState: {"unknown_state", ErrUnknownState},
	statusBusy:         {"busy", ErrBusy},
	statusClosed:       {"closed", ErrClosed},
}

func (s status) String() string { return statuses[s].name }

func statusOf(err error) status {
	if err == nil {
		return statusOK
	}
	for s, known := range statuses {
		if known.err != nil && errors.Is(err, known.err) {
			return status(s)
		}
	}
	return statusLost
}

func appendRequest(dst []byte, kind byte, rest []byte) []byte {
	return append(append(dst, version, kind), rest...)
}

// maxResponseText is the maximum size of an error's text, in bytes.
const maxResponseText = 4 << 10

func appendResponse(dst []byte, data []byte, err error) []byte {
	s := statusOf(err)
	if s == statusClosed {
		s = statusNoLeader // Only the group of this node is closed, not the caller's.
	}
	dst = append(dst, version, byte(s))
	if err != nil {
		return append(dst, excerpt.Head(err.Error(), maxResponseText, "")...)
	}
	return append(dst, data...)
}

// decodeResponse returns the result, or the error in the response. An invalid response is ErrLost.
func decodeResponse(response []byte) ([]byte, error) {
	d := decode(response)
	d.Version(version)
	s := status(d.Byte())
	if int(s) >= len(statuses) {
		d.Failf("status %d", s)
	}
	switch {
	case d.Err() != nil:
		return nil, fmt.Errorf("decode response: %w: %w", ErrLost, d.Err())
	case s != statusOK:
		return nil, fmt.Errorf("%w: %q", statuses[s].err, excerpt.Head(d.Rest, maxResponseText, ""))
	}
	return d.Rest, nil
}

// Forwarded answers a request that another node has sent with its Options.Forward. It returns an error only if the
// request is invalid.
func (g *Group) Forwarded(ctx context.Context, request []byte) ([]byte, error) {
	d := decode(request)
	d.Version(version)
	kind := d.Byte()
	if d.Err() != nil {
		return nil, fmt.Errorf("decode request: %w", d.Err())
	}
	switch kind {
	case propose:
		state, command, err := decodeCommand(d.Rest)
		if err != nil {
			return nil, fmt.Errorf("decode request: %w", err)
		}
		var result []byte
		if err = g.check(state, command); err == nil {
			result, err = g.apply(ctx, bytes.Clone(d.Rest)) // Raft keeps the entry.
		}
		return appendResponse(nil, result, g.count(err)), nil
	case progress:
		r := g.raft.Load()
		if r == nil {
			return appendResponse(nil, nil, ErrClosed), nil
		}
		own, err := reachOf(r)
		return appendResponse(nil, own.append(nil), err), nil
	}
	return nil, fmt.Errorf("decode request: kind %d", kind)
}

// reach has the last entry that a node has applied, and the last one in its log with its term.
type reach struct{ applied, last, term uint64 }

func reachOf(r *raft.Raft) (reach, error) {
	term, err := strconv.ParseUint(r.Stats()["last_log_term"], 10, 64) // Raft has no method for it.
	if err != nil {
		return reach{}, fmt.Errorf("term of the last entry: %w", err)
	}
	return reach{r.AppliedIndex(), r.LastIndex(), term}, nil
}

func (r reach) append(dst []byte) []byte {
	for _, v := range []uint64{r.applied, r.last, r.term} {
		dst = binary.AppendUvarint(dst, v)
	}
	return dst
}

// askReach asks another node for its reach.
func (g *Group) askReach(ctx context.Context, of Server) (r reach, err error) {
	response, err := g.opts.Forward(ctx, of, appendRequest(nil, progress, nil))
	if err != nil {
		return r, err
	}
	data, err := decodeResponse(response)
	if err != nil {
		return r, err
	}
	d := decode(data)
	r.applied, r.last, r.term = d.Uvarint(), d.Uvarint(), d.Uvarint()
	return r, d.End()
}
