package repair

import (
	"context"
	"encoding/binary"

	"github.com/barograph-db/barograph/cluster/placement"
)

func encodeLoss(l placement.HintLoss) []byte {
	b := append(make([]byte, 0, 32), version, 1)
	b = binary.AppendVarint(binary.AppendVarint(b, l.From), l.To)
	return binary.LittleEndian.AppendUint64(b, l.Number)
}

// noLoss returns the answer of a node that has discarded nothing.
func noLoss() []byte { return []byte{version, 0} }

func decodeLoss(b []byte) (l placement.HintLoss, some bool, err error) {
	d := open(b)
	if d.UpTo(1) == 0 {
		return l, false, d.End()
	}
	l.From, l.To, l.Number = d.Varint(), d.Varint(), d.Uint64()
	if err = d.End(); err == nil && l.From > l.To {
		err = errMessage
	}
	return l, err == nil, err
}

// ServeLost tells another node which samples for it were discarded.
func (r *Repairer) ServeLost(_ context.Context, from placement.NodeID, _ []byte) ([]byte, error) {
	if l, some := r.opts.Hints.Lost(from); some {
		return encodeLoss(l), nil
	}
	return noLoss(), nil
}

// ServeRepaired is called by another node when it has repaired a loss.
func (r *Repairer) ServeRepaired(_ context.Context, from placement.NodeID, req []byte) ([]byte, error) {
	l, some, err := decodeLoss(req)
	if err == nil && some {
		err = r.opts.Hints.Repaired(from, l)
	}
	return nil, err
}

// loss asks a node which samples it has discarded.
func (r *Repairer) loss(ctx context.Context, teller placement.NodeID) (placement.HintLoss, bool, error) {
	if teller == r.opts.Self {
		l, some := r.opts.Hints.Lost(teller)
		return l, some, nil
	}
	b, err := r.call(ctx, teller, LostMethod, noLoss())
	if err != nil {
		return placement.HintLoss{}, false, err
	}
	return decodeLoss(b)
}

// repaired tells the node that the loss is repaired.
func (r *Repairer) repaired(ctx context.Context, teller placement.NodeID, l placement.HintLoss) error {
	if teller == r.opts.Self {
		return r.opts.Hints.Repaired(teller, l)
	}
	_, err := r.call(ctx, teller, RepairedMethod, encodeLoss(l))
	return err
}
