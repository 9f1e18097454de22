package main

import (
	"context"
	"fmt"
	"math"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// meteredProcess is a server whose counters add up across restarts.
type meteredProcess struct {
	addr       string
	restarting atomic.Bool

	mu     sync.Mutex
	server *server
	// ended has the CPU time and disk writes of earlier processes, and their peak memory since the last reading.
	ended usage
	// endedWire and wire are the bytes that earlier processes and the current one had sent to other nodes when last asked.
	endedWire, wire float64
}

func newMeteredProcess(s *server) *meteredProcess { return &meteredProcess{addr: s.addr, server: s} }

func (p *meteredProcess) current() *server {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.server
}

// restart stops the server and starts it again at the same address.
func (p *meteredProcess) restart(ctx context.Context) error {
	p.restarting.Store(true)
	defer p.restarting.Store(false)
	old := p.current()
	last, err := old.usage()
	if err != nil {
		return err
	}
	old.stop()

	program := old.target
	program.listenAddr = p.addr
	s, err := launch(program, old.dir)
	if err != nil {
		return err
	}
	final := old.finalUsage()
	p.mu.Lock()
	p.server = s
	p.ended = usage{cpu: p.ended.cpu + final.cpu, written: p.ended.written + final.written, peakRSS: last.peakRSS}
	p.endedWire, p.wire = p.endedWire+p.wire, 0
	p.mu.Unlock()

	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	return s.awaitReady(ctx)
}

// finalUsage returns the CPU time and the disk writes of a process that has ended, including those of its shutdown.
func (s *server) finalUsage() usage {
	const blockSize = 512
	state := s.cmd.ProcessState
	return usage{cpu: state.UserTime() + state.SystemTime(), written: state.SysUsage().(*syscall.Rusage).Oublock * blockSize}
}

// cpuTime returns the CPU time so far. It is cheaper and more exact than /proc, which counts in ticks of 10 ms. While a process
// is ending, it may be too low.
func (p *meteredProcess) cpuTime() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if isClosed(p.server.done) {
		return p.ended.cpu + p.server.finalUsage().cpu
	}
	// This is the ID that clock_getcpuclockid(3) returns on Linux.
	clock := int32(^p.server.cmd.Process.Pid<<3 | 2)
	var used unix.Timespec
	_ = unix.ClockGettime(clock, &used) // It fails once the process is gone.
	return p.ended.cpu + time.Duration(used.Nano())
}

// takeUsage returns the counters so far, and the peak memory since the last call.
func (p *meteredProcess) takeUsage() (usage, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	u, err := p.server.usage()
	if err == nil {
		// This resets the peak to the current resident memory: see proc(5).
		err = os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", p.server.cmd.Process.Pid), []byte("5"), 0)
	}
	if err != nil {
		select {
		case <-p.server.done:
			u = p.server.finalUsage()
		case <-time.After(5 * time.Second): // So the reason is not that the process was ending.
			return u, err
		}
	}
	u = usage{cpu: p.ended.cpu + u.cpu, written: p.ended.written + u.written, peakRSS: max(p.ended.peakRSS, u.peakRSS)}
	p.ended.peakRSS = 0
	return u, nil
}

// wireBytes returns the bytes that a node has sent to others so far, or NaN if it does not respond in time.
func (p *meteredProcess) wireBytes(ctx context.Context) float64 {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	s := p.current()
	metrics, err := s.metrics(ctx)
	sent, found := metrics["barograph_rpc_sent_bytes_total"]

	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil || !found || s != p.server {
		return math.NaN()
	}
	p.wire = sent
	return p.endedWire + p.wire
}

// pushCosts are summed over the processes of a target.
type pushCosts struct {
	usage
	wire float64 // bytes between nodes; NaN if they are unknown, or if there is no cluster
}

// since returns the costs between an earlier reading and this one.
func (c pushCosts) since(earlier pushCosts) pushCosts {
	c.cpu -= earlier.cpu
	c.written -= earlier.written
	c.wire -= earlier.wire
	return c
}

// costs returns the target's counters so far, and its peak memory since the last call.
func (t *pushTarget) costs(ctx context.Context) (total pushCosts, err error) {
	for _, p := range t.processes {
		u, err := p.takeUsage()
		if err != nil {
			return total, err
		}
		total.cpu += u.cpu
		total.written += u.written
		total.peakRSS += u.peakRSS
	}
	if t.nodes == 0 {
		total.wire = math.NaN()
		return total, nil
	}

	// Overloaded nodes respond slowly, and a restart has to wait for this, so they are asked at the same time.
	sent := make([]float64, len(t.processes))
	var requests sync.WaitGroup
	for i, p := range t.processes {
		requests.Go(func() { sent[i] = p.wireBytes(ctx) })
	}
	requests.Wait()
	for _, bytes := range sent {
		total.wire += bytes
	}
	return total, nil
}
