package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/querier/api"
)

// Nodes ask each other for their targets.
const (
	targetsMethod  = "scrape.Targets"
	metadataMethod = "scrape.Metadata"
	// targetsTime is the timeout for all nodes together.
	targetsTime = 5 * time.Second
	// targetsPart is the number of targets in a message. targetsBytes is enough for that many targets with long labels.
	targetsPart  = 100
	targetsBytes = 32 << 20
)

// serveTargets registers the methods for other nodes.
func (n *Node) serveTargets(r *member) {
	serveList(r, targetsMethod, func(q targetsRequest) ([]api.Target, error) { return n.ownTargets(!q.Undiscovered), nil })
	serveList(r, metadataMethod, func(m metadataRequest) ([]api.TargetMetadata, error) {
		q, err := m.query()
		return n.ownMetadata(q), err
	})
}

// serveList registers a method that returns a list, split into several messages.
func serveList[Q, T any](r *member, method string, answer func(Q) ([]T, error)) {
	r.cluster.Handle(rpc.Method{Name: method, MaxMessage: targetsBytes}, func(_ context.Context, _ rpc.Identity, s rpc.Stream) error {
		text, err := s.Recv(nil)
		if err != nil {
			return err
		}
		var q Q
		if err := json.Unmarshal(text, &q); err != nil {
			return &rpc.Error{Code: rpc.Invalid, Text: err.Error()}
		}
		list, err := answer(q)
		if err != nil {
			return &rpc.Error{Code: rpc.Invalid, Text: err.Error()}
		}
		for part := range slices.Chunk(list, targetsPart) {
			text, err := json.Marshal(part)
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

// askNodes asks all other living nodes for a list. The error names those that did not answer.
func askNodes[T any](ctx context.Context, r *member, method string, q any) (all []T, err error) {
	p := r.cluster.Placement()
	if p == nil {
		return nil, nil
	}
	text, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, targetsTime)
	defer cancel()
	lists, errs := make([][]T, len(p.Nodes)), make([]error, len(p.Nodes))
	var asked sync.WaitGroup
	for i, n := range p.Nodes {
		if n.ID == r.cluster.Self() || !r.cluster.Alive(n.ID) {
			continue
		}
		asked.Go(func() {
			list, err := askNode[T](ctx, r, n.ID, method, text)
			var refused *rpc.Error
			if errors.As(err, &refused) && refused.Code == rpc.NotFound { // The node has an older version without this method.
				return
			}
			if err != nil {
				errs[i] = fmt.Errorf("the answer lacks what node %s has to say: %w", n.Name, err)
			}
			lists[i] = list
		})
	}
	asked.Wait()
	return slices.Concat(lists...), errors.Join(errs...)
}

func askNode[T any](ctx context.Context, r *member, id placement.NodeID, method string, q []byte) (all []T, err error) {
	s, err := r.cluster.Open(ctx, id, method)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	if err := s.Send(q); err != nil && !errors.Is(err, io.EOF) {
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
		var part []T
		if err := json.Unmarshal(text, &part); err != nil {
			return all, err
		}
		all = append(all, part...)
	}
}

// metadataRequest is the encoding of an api.MetadataQuery.
type metadataRequest struct {
	Targets  []labels.Matcher `json:"targets"`
	Metric   string           `json:"metric"`
	Limit    int              `json:"limit"`
	Distinct bool             `json:"distinct"`
}

func newMetadataRequest(q api.MetadataQuery) metadataRequest {
	m := metadataRequest{Metric: q.Metric, Limit: q.Limit, Distinct: q.Distinct}
	for _, t := range q.Targets {
		m.Targets = append(m.Targets, labels.Matcher{Type: t.Type, Name: t.Name, Value: t.Value})
	}
	return m
}

func (m metadataRequest) query() (api.MetadataQuery, error) {
	q := api.MetadataQuery{Metric: m.Metric, Limit: m.Limit, Distinct: m.Distinct}
	for _, t := range m.Targets {
		matcher, err := labels.NewMatcher(t.Type, t.Name, t.Value)
		if err != nil {
			return q, err
		}
		q.Targets = append(q.Targets, matcher)
	}
	return q, nil
}
