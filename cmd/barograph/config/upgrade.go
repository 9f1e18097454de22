package config

import (
	"fmt"

	"github.com/barograph-db/barograph/cluster/protocol"
)

// FinalizeManually is the value of --cluster.finalize with which an upgrade is only finalized on request.
const FinalizeManually = "manual"

// AddedSetting is a flag of serve, or a key of the configuration file, with which the previous release refuses to start.
type AddedSetting struct {
	// Name is a flag with its dashes, or the path of a key, such as barograph.query.timeout.
	Name string
	// given reports whether the setting is written, even with its default value.
	given func(*Flags, *File) bool
}

// AddedSettings returns the settings that are new in this release.
func AddedSettings() []AddedSetting {
	return []AddedSetting{
		{"--cluster.key-file", func(c *Flags, _ *File) bool { return c.Cluster.KeyFile != "" }},
		{"--cluster.trusted-network", func(c *Flags, _ *File) bool { return c.given.trustedNetwork }},
		{"--web.open-access", func(c *Flags, _ *File) bool { return c.given.openAccess }},
		{"barograph.access.anonymous.port", func(_ *Flags, f *File) bool {
			s := f.Barograph.Access
			return s != nil && s.Anonymous != nil && s.Anonymous.Port != nil
		}},
	}
}

// RollbackSteps names those of AddedSettings that must be removed before a rollback.
func RollbackSteps(c *Flags, f *File) (steps []string) {
	for _, s := range AddedSettings() {
		if s.given(c, f) {
			steps = append(steps, fmt.Sprintf("Start %s without %s, which it does not know.", protocol.Release(protocol.Oldest), s.Name))
		}
	}
	return steps
}
