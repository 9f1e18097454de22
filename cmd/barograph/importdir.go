package main

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"strconv"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cmd/barograph/promdata"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/series"
)

// importDir sends the samples of a data directory, of a node or of a Prometheus. Both are called "data" by default, so
// a node that replaces a Prometheus may run in the folder whose old data is imported.
func importDir(s streams, t *target, dir string) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return fmt.Errorf("import: %w", err)
	}
	data, err := promdata.Open(dir)
	if err != nil && !errors.Is(err, promdata.ErrNone) {
		return fmt.Errorf("import: %w", err)
	}
	_, noStore := os.Stat(filepath.Join(dir, "store")) // opening it would create one
	if data == nil && noStore != nil {
		return fmt.Errorf("import: %s is not a data directory of Barograph or Prometheus: %w", dir, noStore)
	}
	if data != nil {
		if err := importPrometheus(s, t, data); err != nil {
			return err
		}
	}
	if noStore != nil {
		return nil
	}
	err = importStore(s, t, dir)
	if data != nil && errors.Is(err, storage.ErrLocked) {
		fmt.Fprintln(s.out, "Sent the data of Prometheus. A node is running on the same directory; its own data was not sent.")
		return nil
	}
	return err
}

// importPrometheus sends the samples of a Prometheus data directory. The state of its alerts is sent first.
func importPrometheus(s streams, t *target, data *promdata.Dir) error {
	i, err := newStoreImport(t)
	if err != nil {
		return err
	}
	err = i.run(s, data.Samples(), func(ctx context.Context) error {
		if err := sendAlertStates(ctx, i.node, data); err != nil {
			return err
		}
		err := data.Read(ctx, func(ls labels.Labels, samples iter.Seq[series.Sample]) error {
			return i.add(ctx, func() []uint32 { return i.symbols.SymbolizeLabels(asScraped(ls), nil) }, samples)
		})
		return errors.Join(i.write(ctx), err)
	})
	if err != nil {
		return fmt.Errorf("import: %w", err)
	}
	return nil
}

// asScraped writes bounds as Barograph's scrapes do: before 3.0, Prometheus stored le="1" for le="1.0".
func asScraped(ls labels.Labels) labels.Labels {
	b := labels.NewBuilder(ls)
	for _, name := range []string{model.BucketLabel, model.QuantileLabel} {
		if bound, err := strconv.ParseFloat(ls.Get(name), 64); err == nil {
			b.Set(name, labels.FormatOpenMetricsFloat(bound))
		}
	}
	return b.Labels()
}
