package peers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
)

const (
	// listBatch is the number of items in a message. maxListMessage is enough for that many scrape targets with long labels.
	listBatch      = 100
	maxListMessage = 32 << 20
)

// HandleList registers a method whose request is JSON, and whose response is a list in JSON, split into several messages.
func HandleList[Q, T any](p Peers, method string, list func(request Q) ([]T, error)) {
	p.Handle(rpc.Method{Name: method, MaxMessage: maxListMessage}, func(_ context.Context, _ rpc.Identity, s rpc.Stream) error {
		text, err := s.Recv(nil)
		if err != nil {
			return err
		}
		var request Q
		if err := json.Unmarshal(text, &request); err != nil {
			return &rpc.Error{Code: rpc.Invalid, Text: err.Error()}
		}
		items, err := list(request)
		if err != nil {
			return &rpc.Error{Code: rpc.Invalid, Text: err.Error()}
		}
		for batch := range slices.Chunk(items, listBatch) {
			text, err := json.Marshal(batch)
			if err != nil {
				return err
			}
			if err := s.Send(text); err != nil {
				return err
			}
		}
		return nil
	})
}

// GatherList calls a method of HandleList on all other living nodes, and concatenates their lists. The error names the nodes
// that failed; the items of the others are returned with it. Nodes of a release without the method are skipped.
func GatherList[T any](ctx context.Context, p Peers, method string, request any) (all []T, err error) {
	text, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	for _, r := range AskAll(ctx, Others(p), func(ctx context.Context, id placement.NodeID) ([]T, error) {
		return fetchList[T](ctx, p, id, method, text)
	}) {
		all = append(all, r.Value...)
		if r.Err != nil && rpc.CodeOf(r.Err) != rpc.NotFound {
			err = errors.Join(err, fmt.Errorf("node %s is missing from the response: %w", Name(p, r.Node), r.Err))
		}
	}
	return all, err
}

func fetchList[T any](ctx context.Context, p Peers, from placement.NodeID, method string, request []byte) (all []T, err error) {
	s, err := p.Open(ctx, from, method)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	if err := s.Send(request); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	for {
		text, err := s.Recv(nil)
		if errors.Is(err, io.EOF) {
			return all, nil
		}
		if err != nil {
			return all, err
		}
		var batch []T
		if err := json.Unmarshal(text, &batch); err != nil {
			return all, err
		}
		all = append(all, batch...)
	}
}
