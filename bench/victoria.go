package main

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"time"
)

// victoriaBusy matches the metrics that show data which is not in files yet, or a merge in progress.
var victoriaBusy = regexp.MustCompile(
	`(?m)^(vm_parts\{type="\w+/inmemory"\}|vm_active_merges\{type="[\w/]+"\}|vm_active_force_merges) [1-9]`)

const (
	// victoriaFlushInterval is the age from which VictoriaMetrics writes an in-memory part to disk. It checks for such
	// parts at the same interval.
	victoriaFlushInterval = 5 * time.Second
	victoriaTimeout       = 20 * time.Minute
)

// forceFlush makes VictoriaMetrics flush its buffers, whose samples no query sees. Since version 1.158, it accepts only POST.
func forceFlush(ctx context.Context, s *server) error {
	return post(ctx, "http://"+s.addr+"/internal/force_flush")
}

// forceMerge makes VictoriaMetrics begin to merge all its parts.
func forceMerge(ctx context.Context, s *server) error {
	return post(ctx, "http://"+s.addr+"/internal/force_merge")
}

// flushVictoria makes VictoriaMetrics flush its buffers, and waits until the data is in files.
func flushVictoria(ctx context.Context, s *server) error {
	if err := forceFlush(ctx, s); err != nil {
		return err
	}
	// The flush only creates in-memory parts, for which version 1.79 has no metric. Together with the idle time that
	// follows, this pause covers both intervals.
	if !pause(ctx, victoriaFlushInterval+time.Second) {
		return ctx.Err()
	}
	return awaitVictoria(ctx, s)
}

// mergeVictoria makes VictoriaMetrics merge all its parts. It flushes first, because VictoriaMetrics ignores the request
// while other merges are running.
func mergeVictoria(ctx context.Context, s *server) error {
	if err := flushVictoria(ctx, s); err != nil {
		return err
	}
	if err := forceMerge(ctx, s); err != nil {
		return err
	}
	return awaitVictoria(ctx, s)
}

// awaitVictoria waits until all data is in files and no merge is running. It rarely requests the metrics, because serving
// them counts toward the server's CPU time.
func awaitVictoria(ctx context.Context, s *server) error {
	ctx, cancel := context.WithTimeout(ctx, victoriaTimeout)
	defer cancel()
	for {
		if err := s.idle(ctx); err != nil {
			return fmt.Errorf("wait for merges: %w", err)
		}
		code, body, err := get(ctx, "http://"+s.addr+"/metrics")
		switch {
		case err != nil:
			return err
		case code != http.StatusOK:
			return fmt.Errorf("/metrics: status %d", code)
		case !victoriaBusy.Match(body):
			return nil
		}
	}
}
