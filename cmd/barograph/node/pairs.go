package node

import (
	"context"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/dedup"
)

// openElections creates the elections of HA pairs. In a cluster the nodes agree on the results, and a single node saves
// them in a file. It returns nil if deduplication is disabled.
func (n *Node) openElections(others *member, s *stack) (ingest.Elector, error) {
	ha := n.options.HA
	if !ha.Enabled || n.copies { // The region has elected already.
		return nil, nil
	}
	opts := ha.Options()
	opts.Logger, opts.Registerer = n.logger, n.registry
	table := dedup.NewTable()
	if others != nil {
		table = others.pairs
		opts.Propose = func(ctx context.Context, command []byte) ([]byte, error) {
			return others.cluster.Propose(ctx, dedup.StateName, command)
		}
	} else {
		file, err := dedup.OpenFile(n.cfg.Storage.Path, table, n.logger)
		if err != nil {
			return nil, err
		}
		opts.Propose = file.Propose
		s.parts = append(s.parts, file.Run)
	}
	e, err := dedup.New(table, opts)
	if err != nil {
		return nil, err
	}
	s.parts = append(s.parts, e.Run)
	n.pairs.Store(e)
	_ = e.Set(n.pairSettings(n.file.Load())) // The file may have been reloaded meanwhile.
	return e, nil
}

func (n *Node) pairSettings(f *config.File) dedup.Settings {
	s := f.Barograph.HA.Settings()
	n.memory.LimitHA(&s)
	return s
}
