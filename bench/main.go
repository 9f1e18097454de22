package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

func main() {
	if err := run(os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(args []string, out io.Writer) error {
	cmd, s, err := parseArgs(args)
	if errors.Is(err, flag.ErrHelp) {
		printHelp(out, cmd)
		return nil
	}
	if err != nil {
		return fmt.Errorf(`%w; see "bench help"`, err)
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	if s.dir == "" {
		s.dir, err = os.MkdirTemp("", "barograph-bench-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(s.dir)
	}
	if err := os.MkdirAll(s.dir, 0o755); err != nil {
		return err
	}

	if err := s.findBinaries(cmd); err != nil {
		return err
	}
	return cmd.run(s, ctx, out)
}

// findBinaries sets the targets and the baseline.
func (s *settings) findBinaries(cmd *command) error {
	names := []string{"barograph"}
	ignoresTargets := s.scenarioList == "long-windows" || s.live.kubernetes
	if slices.Contains(cmd.shared, "targets") && !ignoresTargets {
		names = strings.Split(s.targetList, ",")
	}
	binary, err := filepath.Abs(s.binaryPath)
	if err != nil {
		return err
	}
	s.targets, err = targets(binary, names)
	if err != nil || s.baselinePath == "" {
		return err
	}

	binary, err = filepath.Abs(s.baselinePath)
	if err != nil {
		return err
	}
	s.baseline, err = targets(binary, []string{"barograph"})
	if err != nil {
		return err
	}
	s.baseline[0].name = baselineName
	return nil
}
