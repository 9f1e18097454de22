package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"
)

// transfer has the costs of moving samples into or out of a node.
type transfer struct {
	name          string
	took          time.Duration
	command, node usage // of the node, what it needs in addition
}

// measureTransfers imports Prometheus blocks, backs them up, and restores them into another node. It also imports them into a
// node that downsamples them.
func (c *config) measureTransfers(ctx context.Context, out io.Writer, r backupRun) error {
	span := cmp.Or(r.span, oneDay)
	p := c.spanPlan(r.seriesOr(10_000), time.Now().Add(-span-3*oneDay).Truncate(oneDay), span)
	samples := int64(p.series) * int64(p.rounds)
	blocks, err := c.fresh("blocks")
	if err != nil {
		return err
	}
	defer os.RemoveAll(blocks)
	progress("writing blocks with %d samples", samples)
	if err := writeBlocks(ctx, blocks, p); err != nil {
		return err
	}
	retention := fmt.Sprintf("%dd", span/oneDay+30)
	source, remove, err := c.startEmpty(ctx, "source", 0, "--storage.retention="+retention)
	if err != nil {
		return err
	}
	defer remove()
	imported, err := source.receive(ctx, "Import", p, "import", blocks)
	if err != nil {
		return err
	}
	backup, err := c.firstBackup(ctx, source, samples, "--storage.retention="+retention)
	if err != nil {
		return err
	}
	into := func(name, retention string, args ...string) (transfer, error) {
		s, remove, err := c.startEmpty(ctx, "target", 0, "--storage.retention="+retention)
		if err != nil {
			return transfer{}, err
		}
		defer remove()
		return s.receive(ctx, name, p, args...)
	}
	restored, err := into("Restore", retention, "restore", "--from=file://"+bucketOf(source.dir))
	if err != nil {
		return err
	}
	downsampled, err := into("Import with downsampling", "1d,5m:"+retention, "import", blocks)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "\n%s of %d series, %d samples.\n\n", span, p.series, samples)
	fmt.Fprintln(out, "| | Million samples a second | CPU per sample of the command, ns | Of the node | Memory of the command, MiB | Added to the node |")
	fmt.Fprintln(out, "|---|---:|---:|---:|---:|---:|")
	for _, t := range []transfer{imported, downsampled, backup, restored} {
		n := float64(samples)
		fmt.Fprintf(out, "| %s | %s | %s | %s | %d | %d |\n", t.name, figure(n/1e6/t.took.Seconds()),
			figure(float64(t.command.cpu)/n), figure(float64(t.node.cpu)/n), t.command.peakRSS>>20, t.node.peakRSS>>20)
	}
	return nil
}

// measure runs f, and records its time and what the server needs for it.
func (t *transfer) measure(s *server, f func() error) error {
	progress("%s", t.name)
	before, err := s.usage()
	if err != nil {
		return err
	}
	begin := time.Now()
	if err := f(); err != nil {
		return fmt.Errorf("%s: %w", t.name, err)
	}
	t.took = time.Since(begin)
	after, err := s.usage()
	t.node = usage{cpu: after.cpu - before.cpu, peakRSS: after.peakRSS - before.peakRSS}
	return err
}

// receive runs a command that sends the samples of a plan to the server, and checks that they have arrived.
func (s *server) receive(ctx context.Context, name string, p plan, args ...string) (transfer, error) {
	t := transfer{name: name}
	err := t.measure(s, func() (err error) {
		t.command, err = runCommand(ctx, s.binary, append([]string{args[0], "--url=http://" + s.addr}, args[1:]...))
		return err
	})
	if err != nil {
		return t, err
	}
	// The range is of whole days, and begins before the first sample. Downsampling does not change the count then.
	end := time.UnixMilli(p.end).Add(oneDay).Truncate(oneDay).Add(oneDay)
	days := int64(p.rounds)*p.interval/oneDay.Milliseconds() + 4
	got := int64(0)
	for _, f := range families() {
		a, err := askAt(ctx, s, fmt.Sprintf("sum(count_over_time(%s[%dd]))", f.name, days), end.UnixMilli())
		if err != nil {
			return t, err
		}
		for _, v := range a[""] {
			got += int64(v)
		}
	}
	if want := int64(p.series) * int64(p.rounds); got != want {
		return t, fmt.Errorf("%s: the node has %d of %d samples", name, got, want)
	}
	return t, nil
}

// firstBackup seals and stops a node, and measures its first backup after a restart.
func (c *config) firstBackup(ctx context.Context, old *server, samples int64, flags ...string) (transfer, error) {
	t := transfer{name: "First backup"}
	if _, err := old.seal(ctx, old); err != nil {
		return t, err
	}
	old.stop()
	s, err := c.startWith(ctx, old.dir, oneDay, flags...)
	if err != nil {
		return t, err
	}
	defer s.stop()
	err = t.measure(s, func() error {
		for pause(ctx, 20*time.Millisecond) {
			if m, err := s.newestManifest(); m.Complete {
				_, err = s.backedUp(samples)
				return err
			} else if err != nil && !errors.Is(err, os.ErrNotExist) {
				return err
			}
			select {
			case <-s.done:
				return errors.New("the node has exited")
			default:
			}
		}
		return ctx.Err()
	})
	return t, err
}

// runCommand runs a program to its end. It polls the peak memory, since the figure in rusage includes that of this process.
func runCommand(ctx context.Context, binary string, args []string) (u usage, err error) {
	var output bytes.Buffer
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Stdout, cmd.Stderr = &output, &output
	if err := cmd.Start(); err != nil {
		return u, err
	}
	done := make(chan error, 1)
	go func() { done <- cmd.Wait() }()
	for {
		if kib, err := procField(fmt.Sprintf("/proc/%d/status", cmd.Process.Pid), "VmHWM:"); err == nil {
			u.peakRSS = kib << 10
		}
		select {
		case err := <-done:
			if err != nil {
				return u, fmt.Errorf("%w: %s", err, output.Bytes())
			}
			u.cpu = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
			return u, nil
		case <-time.After(10 * time.Millisecond):
		}
	}
}
