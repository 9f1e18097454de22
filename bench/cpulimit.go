package main

import (
	"context"
	"sync"
	"syscall"
	"time"
)

const (
	// cpuLimitPeriod is the time for which unused CPU time can be saved up. It is the default period of a cgroup's quota.
	cpuLimitPeriod = 100 * time.Millisecond
	// cpuLimitInterval is the time between checks of the limit.
	cpuLimitInterval = 5 * time.Millisecond
)

// cpuBudget is a token bucket of CPU time.
type cpuBudget struct {
	cores   float64
	balance time.Duration
}

// spend accounts for the CPU time that was used while some time elapsed, and reports whether the budget is overdrawn.
func (b *cpuBudget) spend(used, elapsed time.Duration) bool {
	earned := time.Duration(b.cores * float64(elapsed))
	b.balance = min(b.balance+earned-used, time.Duration(b.cores*float64(cpuLimitPeriod)))
	return b.balance < 0
}

// limitCPU lets the processes use that many cores together, until ctx ends. It suspends them when they have used more, as a
// container's CPU limit does. Unlike a cgroup, signals need no privileges, but the processes cannot see the limit.
func limitCPU(ctx context.Context, processes []*meteredProcess, cores float64) {
	signal := func(sig syscall.Signal) {
		for _, p := range processes {
			_ = p.current().cmd.Process.Signal(sig) // It may have ended for a restart.
		}
	}
	defer signal(syscall.SIGCONT)

	budget := cpuBudget{cores: cores}
	lastCPU, lastCheck, suspended := totalCPUTime(processes), time.Now(), false
	for pause(ctx, cpuLimitInterval) {
		cpu, now := max(lastCPU, totalCPUTime(processes)), time.Now()
		overdrawn := budget.spend(cpu-lastCPU, now.Sub(lastCheck))
		switch {
		case overdrawn && (!suspended || cpu > lastCPU): // A process that has just been launched is not suspended yet.
			signal(syscall.SIGSTOP)
		case !overdrawn && suspended:
			signal(syscall.SIGCONT)
		}
		lastCPU, lastCheck, suspended = cpu, now, overdrawn
	}
}

// startCPULimit runs limitCPU until lift is called. With 0 cores there is no limit.
func startCPULimit(ctx context.Context, processes []*meteredProcess, cores float64) (lift func()) {
	ctx, cancel := context.WithCancel(ctx)
	var limiter sync.WaitGroup
	if cores > 0 {
		limiter.Go(func() { limitCPU(ctx, processes, cores) })
	}
	return func() {
		cancel()
		limiter.Wait()
	}
}

func totalCPUTime(processes []*meteredProcess) (total time.Duration) {
	for _, p := range processes {
		total += p.cpuTime()
	}
	return total
}
