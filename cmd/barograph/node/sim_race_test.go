package node

import "testing"

// TestSimulationsForRaces repeats a selection of simulations, so that the cluster code of every feature runs under the race
// detector. The detector makes a simulation about five times as slow, so the full set runs without it. A new feature with
// concurrent code needs a row here.
func TestSimulationsForRaces(t *testing.T) {
	t.Parallel()
	for _, s := range []struct{ features, test, flag string }{
		{"writes, queries, rules, remote write and downsampling", "TestSimulation", "-sim.seed=3"},
		{"standby", "TestSimulatedCopy", "-sim.copy=1"},
		{"active sites", "TestActiveSites", "-sites.steps=lose:primary promote"},
		{"pushes", "TestPushesUnderFaults", "-sim.seed=2"},
		{"scraping", "TestTargetsUnderFaults", "-sim.seed=1"},
		{"moves", "TestSimulation", "-sim.seed=1"},
		{"hints and repair", "TestRepair", "-sim.scenario=lost"},
		{"deletions", "TestRepair", "-sim.scenario=deleted"},
		{"forwarding, HA pairs and metadata", "TestForwarding", "-sim.scenario=pairs and metadata"},
		{"admission", "TestOverload", "-sim.scenario=frozen node"},
		{"failed coordinators", "TestForwarding", "-sim.scenario=silent node"},
	} {
		t.Run(s.features, func(t *testing.T) {
			t.Parallel()
			apart(t, s.test, simLimit, s.flag)
		})
	}
}
