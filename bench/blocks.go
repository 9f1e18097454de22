package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/oklog/ulid/v2"
	"github.com/prometheus/prometheus/model/labels"
	promstorage "github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/tsdb/chunks"
	"github.com/prometheus/prometheus/tsdb/index"
)

// As in Prometheus, a block has two hours, and a chunk 120 samples.
const (
	blockMillis  = 2 * 3_600_000
	chunkSamples = 120
)

// writeBlocks writes the samples of a plan to dir, as the blocks of a Prometheus. The plan must begin at the start of a block.
func writeBlocks(ctx context.Context, dir string, p plan) error {
	f, e := newFleet(p.series, p.seed, families()), encoder{plan: p}
	begin, perBlock := p.end-int64(p.rounds)*p.interval, int(max(blockMillis/p.interval, 1))
	for first := 0; first < p.rounds; first += perBlock {
		rounds := min(perBlock, p.rounds-first)
		all, open := make([][]chunks.Meta, len(f.series)), make([]chunkenc.Appender, len(f.series))
		for round := first; round < first+rounds; round++ {
			f.step()
			for i, s := range f.series {
				t := begin + int64(round)*p.interval + e.offset(s, round)
				if (round-first)%chunkSamples == 0 {
					c := chunkenc.NewXORChunk()
					var err error
					if open[i], err = c.Appender(); err != nil {
						return err
					}
					all[i] = append(all[i], chunks.Meta{Chunk: c, MinTime: t})
				}
				open[i].Append(0, t, s.value)
				all[i][len(all[i])-1].MaxTime = t
			}
		}
		mint := begin + int64(first)*p.interval
		if err := writeBlock(ctx, dir, f, all, mint, mint+int64(rounds)*p.interval); err != nil {
			return fmt.Errorf("write a block: %w", err)
		}
	}
	return nil
}

// writeBlock writes a block from mint to before maxt, with the chunks of each series of the fleet.
func writeBlock(ctx context.Context, dir string, f *fleet, all [][]chunks.Meta, mint, maxt int64) (err error) {
	type entry struct {
		labels labels.Labels
		chunks []chunks.Meta
	}
	entries, symbols, samples := make([]entry, len(all)), map[string]bool{}, 0
	for i, s := range f.series {
		var pairs []string
		for _, l := range s.labels {
			pairs = append(pairs, l.name, l.value)
			symbols[l.name], symbols[l.value] = true, true
		}
		entries[i] = entry{labels.FromStrings(pairs...), all[i]}
		for _, c := range all[i] {
			samples += c.Chunk.NumSamples()
			maxt = max(maxt, c.MaxTime+1)
		}
	}
	slices.SortFunc(entries, func(a, b entry) int { return labels.Compare(a.labels, b.labels) })

	id := ulid.Make().String()
	dir = filepath.Join(dir, id)
	chunkWriter, err := chunks.NewWriter(filepath.Join(dir, "chunks"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, chunkWriter.Close()) }()
	indexWriter, err := index.NewWriter(ctx, filepath.Join(dir, "index"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, indexWriter.Close()) }()
	for _, symbol := range slices.Sorted(maps.Keys(symbols)) {
		if err := indexWriter.AddSymbol(symbol); err != nil {
			return err
		}
	}
	for i, e := range entries {
		if err := chunkWriter.WriteChunks(e.chunks...); err != nil {
			return err
		}
		if err := indexWriter.AddSeries(promstorage.SeriesRef(i), e.labels, e.chunks...); err != nil {
			return err
		}
	}
	meta := fmt.Appendf(nil, `{"version":1,"ulid":%q,"minTime":%d,"maxTime":%d,"stats":{"numSamples":%d,"numSeries":%d},"compaction":{"level":1,"sources":[%[1]q]}}`,
		id, mint, maxt, samples, len(entries))
	return os.WriteFile(filepath.Join(dir, "meta.json"), meta, 0o644)
}
