package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// measureFlushes measures what it costs each build of Barograph to bring new series into the order of a part.
func (c *config) measureFlushes(ctx context.Context, out io.Writer, fleet []coldSeries) error {
	fmt.Fprintf(out, "| A flush of %d series | CPU, s | Peak memory before it, MiB | With it |\n|---|---:|---:|---:|\n", len(fleet))
	for _, t := range slices.Concat(c.baseline, c.targets) {
		if !t.isBarograph() {
			continue
		}
		if err := c.measureFlush(ctx, out, t, fleet); err != nil {
			return fmt.Errorf("%s: %w", t.name, err)
		}
	}
	return nil
}

func (c *config) measureFlush(ctx context.Context, out io.Writer, t target, fleet []coldSeries) error {
	dir, err := c.fresh("flush")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	s, err := start(ctx, t, filepath.Join(dir, "data"))
	if err != nil {
		return err
	}
	defer s.kill()

	// All samples are in the current slot, which the node does not flush by itself.
	from := time.Now().Truncate(2 * time.Hour)
	if err := writeCold(ctx, s, fleet, false, from, time.Second); err != nil {
		return err
	}
	before, err := s.usage()
	if err != nil {
		return err
	}
	if err := s.flush(ctx, s); err != nil {
		return err
	}
	after, err := s.usage()
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "| %s | %.2f | %d | %d |\n", t.name, (after.cpu - before.cpu).Seconds(), before.peakRSS>>20, after.peakRSS>>20)
	return nil
}
