package main

import (
	"context"
	"fmt"
	"io"
	"strings"
)

// measurements are those that a flag selects from. R is the type of their settings.
type measurements[R any] struct {
	choices string // their names, for an error message
	byName  map[string]func(context.Context, io.Writer, R) error
}

// run prints the version of a target, and runs the measurements in a comma-separated list.
func (m measurements[R]) run(ctx context.Context, out io.Writer, of target, list string, settings R) error {
	names := strings.Split(list, ",")
	for _, name := range names {
		if m.byName[name] == nil {
			return fmt.Errorf("invalid part %q: must be %s", name, m.choices)
		}
	}
	fmt.Fprintf(out, "barograph %s\n", version(ctx, of))
	for _, name := range names {
		if err := m.byName[name](ctx, out, settings); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}
