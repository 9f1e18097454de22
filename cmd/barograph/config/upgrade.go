package config

// FinalizeManually is the value of --cluster.finalize with which an upgrade is only finalized on request.
const FinalizeManually = "manual"

// RollbackSteps names the flags that the previous release refuses.
func (c *ClusterFlags) RollbackSteps() []string {
	if c.Finalize == "" {
		return nil
	}
	return []string{"Start 0.4.0 without --cluster.finalize, which it does not know."}
}
