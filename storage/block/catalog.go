package block

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/barograph-db/barograph/storage/keys"
)

// List returns the existing parts in key order. If some can't be read, it returns the others together with an error, which
// is marked with ErrCorrupt if data is corrupt.
func List(db *pebble.DB) ([]Meta, error) {
	parts, err := allParts(db)
	errs := []error{err}
	var metas []Meta
	for _, p := range parts {
		h, err := readHeader(db, p)
		switch {
		case errors.Is(err, pebble.ErrNotFound):
			continue
		case err != nil:
			errs = append(errs, &HeaderError{Part: p, Err: markCorrupt(err)})
			continue
		}
		if h.Bytes, err = DiskUsage(db, p); err != nil {
			errs = append(errs, err)
		}
		metas = append(metas, h.Meta)
	}
	return metas, errors.Join(errs...)
}

// HeaderError is the error of List for a part of which only the key is readable.
type HeaderError struct {
	Part keys.Part
	Err  error
}

func (e *HeaderError) Error() string { return fmt.Sprintf("header of part %s: %s", e.Part, e.Err) }

func (e *HeaderError) Unwrap() error { return e.Err }

// Drop deletes a part from the store; its space is free once no iterator uses it. The index is deleted first, in one step,
// and with it the part ceases to exist. After a crash in between, DropOrphans deletes the rest.
func Drop(ctx context.Context, db *pebble.DB, p keys.Part) error {
	for _, class := range []keys.Class{keys.Index, keys.Chunks} {
		start, end := keys.PartSpan(class, p)
		if err := db.Excise(ctx, pebble.KeyRange{Start: start, End: end}); err != nil {
			return fmt.Errorf("drop part %s: %w", p, err)
		}
	}
	return nil
}

// DropOrphans deletes rows that belong to no part, which a crash during Drop leaves. Rows of a part whose header exists but
// can't be read are kept.
func DropOrphans(ctx context.Context, db *pebble.DB) error {
	parts, err := allParts(db)
	errs := []error{err}
	for _, p := range parts {
		if _, err := readHeader(db, p); errors.Is(err, pebble.ErrNotFound) {
			errs = append(errs, Drop(ctx, db, p))
		}
	}
	return errors.Join(errs...)
}

// Probe returns ErrCorrupt if the first rows of a part can't be read, which would keep parts from being listed. Damage in
// later rows is found when they are read.
func Probe(db *pebble.DB, p keys.Part) error {
	for _, class := range []keys.Class{keys.Index, keys.Chunks} {
		start, end := keys.PartSpan(class, p)
		it, err := db.NewIter(&pebble.IterOptions{LowerBound: start, UpperBound: end})
		if err != nil {
			return fmt.Errorf("probe part %s: %w", p, err)
		}
		it.First()
		if err := it.Close(); err != nil {
			return fmt.Errorf("probe part %s: %w", p, markCorrupt(err))
		}
	}
	return nil
}

// DiskUsage returns the disk space of a part, chunks and index.
func DiskUsage(db *pebble.DB, p keys.Part) (int64, error) {
	total := int64(0)
	for _, class := range []keys.Class{keys.Index, keys.Chunks} {
		start, end := keys.PartSpan(class, p)
		n, err := db.EstimateDiskUsage(start, end)
		if err != nil {
			return 0, fmt.Errorf("disk usage of part %s: %w", p, err)
		}
		total += int64(n)
	}
	return total, nil
}

// allParts returns every part that has rows in either class, so that a part is found even if the first rows of its index or
// of its chunks are corrupt.
func allParts(db *pebble.DB) ([]keys.Part, error) {
	fromIndex, indexErr := partsOf(db, keys.Index)
	fromChunks, chunksErr := partsOf(db, keys.Chunks)
	all, err := slices.Concat(fromIndex, fromChunks), errors.Join(indexErr, chunksErr)
	if err != nil { // A listing ends at the first corrupt table, which would hide its part and all later ones.
		fromTables, tablesErr := partsOfTables(db)
		all, err = append(all, fromTables...), errors.Join(err, tablesErr)
	}
	slices.SortFunc(all, keys.Compare)
	return slices.Compact(all), err
}

// partsOfTables returns the parts at the bounds of all tables, which the manifest has. Some of them may have been dropped.
func partsOfTables(db *pebble.DB) (parts []keys.Part, _ error) {
	levels, err := db.SSTables()
	if err != nil {
		return nil, fmt.Errorf("list tables: %w", err)
	}
	for _, table := range slices.Concat(levels...) {
		for _, bound := range [][]byte{table.Smallest.UserKey, table.Largest.UserKey} {
			if _, p, _, err := keys.ParsePart(bound); err == nil {
				parts = append(parts, p)
			}
		}
	}
	return parts, nil
}

// partsOf lists the parts of a class, with one seek for each.
func partsOf(db *pebble.DB, class keys.Class) (parts []keys.Part, err error) {
	start, end := keys.ClassSpan(class)
	it, err := db.NewIter(&pebble.IterOptions{LowerBound: start, UpperBound: end})
	if err != nil {
		return nil, fmt.Errorf("list parts: %w", err)
	}
	defer func() {
		if closeErr := it.Close(); err == nil && closeErr != nil {
			err = fmt.Errorf("list parts: %w", markCorrupt(closeErr))
		}
	}()
	for ok := it.First(); ok; {
		_, p, _, err := keys.ParsePart(it.Key())
		if err != nil {
			return parts, fmt.Errorf("list parts: %w: %w", ErrCorrupt, err)
		}
		parts = append(parts, p)
		_, behind := keys.PartSpan(class, p)
		ok = it.SeekGE(behind)
	}
	return parts, nil
}

func markCorrupt(err error) error {
	if pebble.IsCorruptionError(err) || errors.Is(err, errDecode) {
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return err
}
