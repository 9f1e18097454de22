package sender

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
)

const (
	// getMethod takes a getRequest, and putMethod an encoded page. Both use JSON.
	getMethod = "remote_write.get_positions"
	putMethod = "remote_write.put_positions"
	// maxMessageBytes leaves room for base64.
	maxMessageBytes = 3 * maxPageSeries * maxPositionBytes / 2

	// responseGrace is how long an interrupted task waits for the responses to its requests in flight.
	responseGrace = 3 * time.Second
	// handoverTimeout bounds a request for one page, and the whole handover of a node that stops. Both may have to wait for an
	// interrupted task.
	handoverTimeout = responseGrace + 2*time.Second
)

// getRequest asks a node for the positions that it has of some partitions.
type getRequest struct {
	Key        string          `json:"key"`
	Partitions feed.Partitions `json:"parts"`
}

// getResponse has the positions of the first partitions, and names the others.
type getResponse struct {
	Page []byte          `json:"page"`
	Rest feed.Partitions `json:"rest,omitzero"`
}

func (s *Sender) handleHandovers() {
	s.opts.Peers.Handle(rpc.Method{Name: getMethod, Class: rpc.Bulk, MaxMessage: maxMessageBytes}, peers.ServeJSON(s.serveGet))
	s.opts.Peers.Handle(rpc.Method{Name: putMethod, Class: rpc.Bulk, MaxMessage: maxMessageBytes}, peers.ServeJSON(s.servePut))
}

func (s *Sender) serveGet(ctx context.Context, r getRequest) (getResponse, error) {
	m := s.memories()[r.Key]
	if m == nil {
		return getResponse{Page: page{key: r.Key}.encode()}, nil
	}
	encoded, rest, err := m.nextPage(ctx, r.Partitions)
	return getResponse{Page: encoded, Rest: rest}, err
}

func (s *Sender) servePut(_ context.Context, encoded []byte) (struct{}, error) {
	return struct{}{}, s.receive(encoded)
}

// receive adds a page to the memory of its destination.
func (s *Sender) receive(encoded []byte) error {
	p, err := decodePage(encoded)
	if err != nil {
		return err
	}
	m := s.memories()[p.key]
	if m == nil {
		return errNotConfigured
	}
	m.inbox.add(p.positions, s.now())
	return nil
}

// takeOver fetches the positions of a task's partitions from every node that has not been asked since this node got them. No
// leader knows who has them after a failover, and nodes without any respond at once.
func (s *Sender) takeOver(ctx context.Context, d *destination, t task) {
	m := d.memory
	for id, parts := range m.asked {
		m.asked[id] = parts.Without(t.Taken)
	}
	wanted := func(id placement.NodeID) feed.Partitions { return t.Partitions.Without(m.asked[id]) }
	nodes := slices.DeleteFunc(peers.Others(s.opts.Peers), func(id placement.NodeID) bool { return wanted(id).Empty() })

	responses := peers.AskAll(ctx, nodes, func(ctx context.Context, id placement.NodeID) (struct{}, error) {
		return struct{}{}, s.fetch(ctx, id, getRequest{Key: t.Key, Partitions: wanted(id)})
	})
	if ctx.Err() != nil {
		return
	}

	// A node that has failed is not asked again, since it would delay every task.
	for _, r := range responses {
		m.asked[r.Node] = m.asked[r.Node].With(t.Partitions)
		if r.Err != nil {
			d.handoverFailed(peers.Name(s.opts.Peers, r.Node), r.Err)
		}
	}
}

// fetch gets positions from another node, page by page.
func (s *Sender) fetch(ctx context.Context, from placement.NodeID, request getRequest) error {
	for !request.Partitions.Empty() {
		var response getResponse
		call, cancel := context.WithTimeout(ctx, handoverTimeout)
		err := peers.CallJSON(call, s.opts.Peers, from, getMethod, request, &response)
		cancel()
		if err != nil {
			return err
		}
		if err := s.receive(response.Page); err != nil {
			return err
		}
		request.Partitions = response.Rest
	}
	return nil
}

// handOver gives the positions of a node that stops to the nodes that will get its partitions. If the leader chooses others,
// those fetch them from there.
func (s *Sender) handOver(ctx context.Context) {
	p := s.opts.Peers.Placement()
	if p == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, handoverTimeout)
	defer cancel()

	var transfers sync.WaitGroup
	listed := gather(s.opts.Peers)
	for _, d := range s.destinations() {
		delete(listed[d.key], s.opts.Peers.Self())
		for id, parts := range divide(p, feed.AllPartitions(), listed[d.key].usable()) {
			transfers.Go(func() {
				err := s.push(ctx, id, d.memory, parts)
				if err != nil && rpc.CodeOf(err) != rpc.NotFound {
					d.handoverFailed(peers.Name(s.opts.Peers, id), err)
				}
			})
		}
	}
	transfers.Wait()
}

// push sends positions to another node, page by page.
func (s *Sender) push(ctx context.Context, to placement.NodeID, m *memory, parts feed.Partitions) error {
	for !parts.Empty() {
		encoded, rest, err := m.nextPage(ctx, parts)
		if err != nil {
			return err
		}
		if err := peers.CallJSON(ctx, s.opts.Peers, to, putMethod, encoded, &struct{}{}); err != nil {
			return err
		}
		parts = rest
	}
	return nil
}
