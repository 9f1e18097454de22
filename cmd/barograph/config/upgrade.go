package config

import (
	"fmt"

	"github.com/barograph-db/barograph/cluster/protocol"
)

// FinalizeManually is the value of --cluster.finalize with which an upgrade is only finalized on request.
const FinalizeManually = "manual"

// AddedSetting is a flag of serve, or a key of the configuration file, with which earlier releases refuse to start.
type AddedSetting struct {
	// Name is a flag with its dashes, or the path of a key, such as barograph.query.timeout.
	Name string
	// Since is the protocol version of the first release that knows the setting.
	Since uint8

	// given reports whether the setting is written, even with its default value.
	given func(*Flags, *File) bool
}

// AddedSettings returns all settings that were added after release 0.5.0.
func AddedSettings() []AddedSetting {
	return []AddedSetting{
		{"--cluster.disk-stall-timeout", protocol.Release060, func(c *Flags, _ *File) bool { return c.Cluster.DiskStallTimeout.Given }},
		{"--cluster.detach", protocol.Release070, func(c *Flags, _ *File) bool { return c.Cluster.Detach }},
		{"barograph.blocked_queries", protocol.Release070, func(_ *Flags, f *File) bool { return f.Barograph.BlockedQueries != nil }},
	}
}

// UnknownSettingSteps names those of AddedSettings that must be removed before a rollback to a protocol version.
func UnknownSettingSteps(c *Flags, f *File, to uint8) (steps []string) {
	for _, s := range AddedSettings() {
		if to < s.Since && s.given(c, f) {
			steps = append(steps, fmt.Sprintf("Start %s without %s, which it does not know.", protocol.Release(to), s.Name))
		}
	}
	return steps
}

// RollbackSteps names the flags of release 0.5.0 that 0.4.0 refuses.
func (c *Flags) RollbackSteps() (steps []string) {
	if c.Cluster.Finalize != "" {
		steps = append(steps, "Start 0.4.0 without --cluster.finalize, which it does not know.")
	}
	if len(c.TrustedOrigins) > 0 {
		steps = append(steps, "Start 0.4.0 without --alertmanager.trusted-origin, which it does not know.")
	}
	return steps
}

// RollbackSteps names the keys of release 0.5.0 that 0.4.0 refuses. c may be nil.
func (c *Follow) RollbackSteps() (steps []string) {
	if c == nil {
		return nil
	}
	if c.StartsAsPrimary() || c.IsActive() {
		return []string{"Remove barograph.follow, because 0.4.0 knows neither start_as nor mode, and would take this site for a standby."}
	}

	const remove = "Remove %s from barograph.follow, because 0.4.0 refuses it."
	if c.Mode != "" {
		steps = append(steps, fmt.Sprintf(remove, "mode"))
	}
	if c.StartAs != "" {
		steps = append(steps, fmt.Sprintf(remove, "start_as"))
	}
	if c.Archive {
		steps = append(steps, fmt.Sprintf(remove, "archive"))
	}
	return steps
}
