package promdata

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/base/textfile"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	metaName = "meta.json"
	// maxMetaBytes is far above the size of a meta.json that lists a year of source blocks.
	maxMetaBytes = 16 << 20
	// maxTime is the end of the year 9999.
	maxTime = 253402300800000
)

// partialHints mark blocks that have only some of the samples of their time range. The others may still be in the WAL.
var partialHints = []string{"from-out-of-order", "from-stale-series", "from-selected-series"}

// Block describes a block, as its meta.json does.
type Block struct {
	Path    string
	Span    series.Span
	Samples int64
	// Labels are the external labels that Thanos or Mimir recorded, without those that begin with two underscores.
	Labels labels.Labels
	// Tenant is the one that the block or its folder names, if any.
	Tenant string
	// Resolution is that of a block that Thanos has downsampled, and 0 for raw samples.
	Resolution time.Duration

	partial bool // See partialHints.
	// hidden are the external labels that begin with two underscores, apart from partLabels.
	hidden labels.Labels
	// tenantLabel is the one of Labels that has the tenant.
	tenantLabel string
}

// meta is the part of a meta.json that is used.
type meta struct {
	Version *int   `json:"version"`
	MinTime *int64 `json:"minTime"`
	MaxTime *int64 `json:"maxTime"` // exclusive
	Stats   struct {
		NumSamples int64 `json:"numSamples"`
	} `json:"stats"`
	Compaction struct {
		Hints []string `json:"hints"`
	} `json:"compaction"`
	Thanos struct {
		Labels     map[string]string `json:"labels"`
		Downsample struct {
			Resolution int64 `json:"resolution"`
		} `json:"downsample"`
	} `json:"thanos"`
}

// readMeta reads the meta.json of the block at path.
func readMeta(path string) (Block, error) {
	file := filepath.Join(path, metaName)
	text, err := textfile.Read(file, maxMetaBytes)
	if err != nil {
		return Block{}, err
	}
	b, err := parseMeta(text)
	if err != nil {
		return Block{}, fmt.Errorf("%s: %w", file, err)
	}
	b.Path = path
	return b, nil
}

func parseMeta(text []byte) (Block, error) {
	if err := textfile.CheckUTF8(text); err != nil {
		return Block{}, err
	}
	var m meta
	if err := textfile.UnmarshalJSON(text, &m); err != nil {
		return Block{}, explainJSON(text, err)
	}
	switch {
	case m.Version == nil:
		return Block{}, errors.New(`"version" is missing`)
	case *m.Version != 1:
		return Block{}, fmt.Errorf("unknown block version %d", *m.Version)
	case m.MinTime == nil || m.MaxTime == nil:
		return Block{}, errors.New(`"minTime" or "maxTime" is missing`)
	case *m.MinTime >= *m.MaxTime:
		return Block{}, fmt.Errorf(`"minTime" (%d) is not before "maxTime" (%d)`, *m.MinTime, *m.MaxTime)
	case *m.MinTime < -maxTime || *m.MaxTime > maxTime,
		*m.MinTime >= 1e9 && *m.MaxTime < 4e9: // As seconds these are in this century, as milliseconds in early 1970.
		return Block{}, fmt.Errorf(`"minTime" (%d) and "maxTime" (%d) must be in milliseconds since 1970`, *m.MinTime, *m.MaxTime)
	}
	external, hidden := labels.NewBuilder(labels.EmptyLabels()), labels.NewBuilder(labels.EmptyLabels())
	for _, name := range slices.Sorted(maps.Keys(m.Thanos.Labels)) {
		if name == "" {
			return Block{}, errors.New(`"thanos.labels" has a label without a name`)
		}
		if !strings.HasPrefix(name, model.ReservedLabelPrefix) {
			external.Set(name, m.Thanos.Labels[name])
		} else if !slices.Contains(partLabels, name) && name != tenantLabel {
			hidden.Set(name, m.Thanos.Labels[name])
		}
	}
	return Block{
		Span:       series.Span{Mint: *m.MinTime, Maxt: *m.MaxTime - 1},
		Samples:    max(m.Stats.NumSamples, 0),
		Labels:     external.Labels(),
		Tenant:     m.Thanos.Labels[tenantLabel],
		hidden:     hidden.Labels(),
		Resolution: time.Duration(m.Thanos.Downsample.Resolution) * time.Millisecond,
		partial:    slices.ContainsFunc(m.Compaction.Hints, func(h string) bool { return slices.Contains(partialHints, h) }),
	}, nil
}

// explainJSON adds the line to an error about the type of a value, and describes it without Go's type names.
func explainJSON(text []byte, err error) error {
	wrong, ok := errors.AsType[*json.UnmarshalTypeError](err)
	if !ok {
		return err
	}
	if wrong.Field == "" {
		return fmt.Errorf("the file has a JSON %s instead of an object", wrong.Value)
	}

	want := "an object"
	switch wrong.Type.Kind() {
	case reflect.Int, reflect.Int64:
		want = "an integer"
	case reflect.String:
		want = "a string in double quotes"
	case reflect.Slice:
		want = "an array"
	}
	line := 1 + bytes.Count(text[:max(wrong.Offset-1, 0)], []byte("\n"))
	return fmt.Errorf("line %d: %q: expected %s, found %s", line, wrong.Field, want, wrong.Value)
}
