package node

import (
	"github.com/barograph-db/barograph/cluster/vote"
	"github.com/barograph-db/barograph/cmd/barograph/config"
)

// openSettings publishes the settings that all nodes should share, now and after each reload.
func (s *stack) openSettings(*scope) error {
	if s.member == nil {
		s.settings = vote.NewBoard(s.standalone)
		return nil
	}

	s.settings = s.member.cluster.Settings()
	s.watchConfig(func(f *config.File) {
		running := config.Running{Flags: &s.cfg.Flags, AtStart: &s.options, File: f}
		if err := s.settings.Publish(running.Digests()); err != nil {
			s.logger.Error("Could not publish the settings of this node, so a difference from other nodes goes unnoticed", "err", err)
		}
	})
	return nil
}
