package config

// FinalizeManually is the value of --cluster.finalize with which an upgrade is only finalized on request.
const FinalizeManually = "manual"

// RollbackSteps names the flags that release 0.4.0 refuses.
func (c *Flags) RollbackSteps() (steps []string) {
	if c.Cluster.Finalize != "" {
		steps = append(steps, "Start 0.4.0 without --cluster.finalize, which it does not know.")
	}
	if len(c.TrustedOrigins) > 0 {
		steps = append(steps, "Start 0.4.0 without --alertmanager.trusted-origin, which it does not know.")
	}
	return steps
}
