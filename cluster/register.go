package cluster

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/fields"
)

const (
	registerVersion = 1
	registerHeader  = 1 + 16
)

// agreed is the cluster ID and the current placement.
type agreed struct {
	clusterID placement.NodeID
	placement *placement.Placement // nil before the cluster is created
}

func (a agreed) encode() []byte {
	return a.placement.Append(append([]byte{registerVersion}, a.clusterID[:]...))
}

func decodeAgreed(data []byte) (a agreed, err error) {
	if len(data) < registerHeader {
		return a, errors.New("decode cluster ID and placement: too short")
	}
	if data[0] != registerVersion {
		return a, fmt.Errorf("decode cluster ID and placement: %w %d, not %d", fields.ErrVersion, data[0], registerVersion)
	}
	copy(a.clusterID[:], data[1:registerHeader])
	a.placement, err = placement.Decode(data[registerHeader:])
	return a, err
}

// follows reports whether a directly follows now.
func (a agreed) follows(now agreed) bool {
	if now.placement == nil {
		return a.placement.Epoch == 1
	}
	return a.clusterID == now.clusterID && a.placement.Epoch == now.placement.Epoch+1
}

// The answers of register.Apply.
const (
	answerTaken    = 0
	answerOutdated = 1 // it does not follow the present placement
	answerBad      = 2
)

// register is the Raft state with the placement.
type register struct {
	current atomic.Pointer[agreed]
	changed chan struct{} // for one reader; several changes may cause one value
	// inherit adds what this node knows from previous placements.
	inherit func(agreed) agreed
	// stepped is called before a placement replaces its predecessor. It may be nil.
	stepped func(from, to *placement.Placement)
}

func newRegister() *register {
	r := &register{changed: make(chan struct{}, 1), inherit: func(a agreed) agreed { return a }}
	r.current.Store(&agreed{})
	return r
}

func (r *register) get() agreed { return *r.current.Load() }

// Reads implements consensus.State.
func (r *register) Reads(command []byte) error {
	if _, err := decodeAgreed(command); errors.Is(err, fields.ErrVersion) {
		return err
	}
	return nil
}

// Apply stores the next placement if it follows the present one.
func (r *register) Apply(command []byte) []byte {
	next, err := decodeAgreed(command)
	switch {
	case err != nil:
		return []byte{answerBad}
	case !next.follows(r.get()):
		return []byte{answerOutdated}
	}
	if from := r.get().placement; from != nil && r.stepped != nil {
		r.stepped(from, next.placement)
	}
	r.set(next)
	return []byte{answerTaken}
}

// Snapshot returns the encoded state.
func (r *register) Snapshot() ([]byte, error) {
	a := r.get()
	if a.placement == nil {
		return nil, nil
	}
	return a.encode(), nil
}

// Restore replaces the state by a snapshot.
func (r *register) Restore(data []byte) error {
	var a agreed
	if len(data) > 0 {
		var err error
		if a, err = decodeAgreed(data); err != nil {
			return err
		}
	}
	r.set(a)
	return nil
}

func (r *register) set(a agreed) {
	a = r.inherit(a)
	r.current.Store(&a)
	r.tell()
}

// replace replaces the state, unless it has changed since.
func (r *register) replace(a, with agreed) {
	if now := r.current.Load(); *now == a && r.current.CompareAndSwap(now, &with) {
		r.tell()
	}
}

func (r *register) tell() {
	select {
	case r.changed <- struct{}{}:
	default:
	}
}
