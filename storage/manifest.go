package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/atomicfs"

	"github.com/barograph-db/barograph/storage/integrity"
)

// errManifest marks errors about a corrupt manifest, the file with the list of the store's tables.
var errManifest = errors.New("the store's manifest is corrupt")

// maxManifestBytes is far above the size at which Pebble starts a new manifest.
const maxManifestBytes = 256 << 20

// checkManifest checks the store's manifest before Pebble reads it. Pebble treats the first invalid record as the end of the
// file, as after a power loss, and deletes all tables that are not listed before it: one flipped bit would cost everything
// since then. But each record is synced before the next is written, so after a power loss no valid record follows an invalid
// one. If one does, the manifest is corrupt, and opening the store would make it worse. The same applies if a record is
// valid except for one bit, if the file lacks bytes that had been synced, and if there are tables but no marker that
// names their manifest.
//
// It returns the number of invalid bytes at the end: records that were never acknowledged, unless the disk has lost synced
// data. Without sizeFile, that can't be told.
func checkManifest(fs vfs.FS, dir string) (torn int64, err error) {
	name, err := atomicfs.ReadMarker(fs, dir, "manifest")
	if err != nil {
		return 0, err
	}
	if name == "" {
		return 0, refuseTables(fs, dir)
	}
	path := fs.PathJoin(dir, name)
	b, err := readAtMost(fs, path, maxManifestBytes)
	if err != nil {
		return 0, err
	}
	number, size := recordedManifest(fs, dir)
	if number == manifestNumber(name) && len(b) < size {
		return 0, fmt.Errorf("%w: %s has only %d of its %d bytes", errManifest, path, len(b), size)
	}
	whole, bad := wholeRecords(b)
	if again := nextRecord(b, bad+1); again >= 0 {
		return 0, fmt.Errorf("%w: %s: bytes %d to %d", errManifest, path, bad, again)
	}
	if flippedBit(b, bad) {
		return 0, fmt.Errorf("%w: %s: a bit has flipped in the chunk at offset %d", errManifest, path, bad)
	}

	// The first record is synced before the marker names the file. A snapshot from before 0.8.0 has no sizeFile, but it has only
	// whole records.
	_, err = fs.Stat(fs.PathJoin(dir, madeFile))
	isOldSnapshot := err == nil && size == 0
	if whole == 0 || whole < len(b) && isOldSnapshot {
		return 0, fmt.Errorf("%w: %s is cut short", errManifest, path)
	}
	return int64(len(b) - whole), nil
}

// sizeFile has the number of the manifest in its upper 32 bits, and its size in the lower ones, from when the store last got samples,
// was closed, or was copied for a snapshot. A manifest that was cut short later would otherwise look like one after a power loss.
const sizeFile = "manifest-size"

// distrustOldManifest records a loss if the store has tables, but no sizeFile to show that its incomplete manifest is only that of a
// power loss. It must be called before Pebble deletes the tables that are not listed.
func (db *DB) distrustOldManifest() error {
	fs, dir := db.opts.FS, db.path(storeDir)
	_, size := recordedManifest(fs, dir)
	if size != 0 || !errors.Is(refuseTables(fs, dir), errManifest) {
		return nil
	}
	db.hasDoubtfulManifest = true
	return writeSideFile(fs, db.path(integrity.LossFile), uint64(max(integrity.StoreOutdated, RecordedLoss(fs, db.dir))))
}

// errNewManifest means that Pebble has replaced the manifest after its marker was read.
var errNewManifest = errors.New("the store has just begun a new manifest")

// recordManifest writes sizeFile. The store may be open.
func recordManifest(fs vfs.FS, dir string) error {
	name, err := atomicfs.ReadMarker(fs, dir, "manifest")
	if err != nil {
		return err
	}
	manifest, err := fs.Open(fs.PathJoin(dir, name))
	if errors.Is(err, os.ErrNotExist) {
		return errNewManifest
	}
	if err != nil {
		return err
	}

	// Pebble may be in the middle of a record, which a power loss could otherwise take away.
	info, err := manifest.Stat()
	if err := errors.Join(err, manifest.Sync(), manifest.Close()); err != nil {
		return err
	}
	return writeSideFile(fs, fs.PathJoin(dir, sizeFile), uint64(manifestNumber(name))<<32|uint64(info.Size()))
}

// recordedManifest returns the contents of sizeFile. The size is zero if that is missing or corrupt.
func recordedManifest(fs vfs.FS, dir string) (number uint32, size int) {
	both, _ := readSideFile(fs, fs.PathJoin(dir, sizeFile))
	return uint32(both >> 32), int(uint32(both))
}

func manifestNumber(name string) uint32 {
	number, _ := strconv.ParseUint(strings.TrimPrefix(name, "MANIFEST-"), 10, 64)
	return uint32(number)
}

// refuseTables returns an error if there are tables.
func refuseTables(fs vfs.FS, dir string) error {
	names, err := fs.List(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if strings.HasSuffix(name, ".sst") {
			return fmt.Errorf("%w: %s has tables, but no manifest marker", errManifest, dir)
		}
	}
	return nil
}

func readAtMost(fs vfs.FS, path string, limit int64) ([]byte, error) {
	f, err := fs.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	b, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err == nil && int64(len(b)) > limit {
		err = fmt.Errorf("%s is larger than %d bytes", path, limit)
	}
	return b, err
}

// Pebble's manifest is a log in LevelDB's format. Records are split into chunks that don't cross a boundary of 32 KiB. Space
// before a boundary that is too short for a header is filled with zeros.
//
//	chunk = checksum u32 | length u16 | kind u8 | bytes     kind: 1 whole, 2 first, 3 middle, 4 last
const (
	manifestBlock = 32 << 10
	chunkHeader   = 7
	wholeChunk    = 1
	firstChunk    = 2
	lastChunk     = 4
)

// chunkAt returns the end and the kind of the chunk at an offset; ok is false if there is no valid one.
func chunkAt(b []byte, at int) (end int, kind byte, ok bool) {
	if manifestBlock-at%manifestBlock < chunkHeader || len(b)-at < chunkHeader {
		return 0, 0, false
	}
	kind = b[at+6]
	end = at + chunkHeader + int(binary.LittleEndian.Uint16(b[at+4:]))
	if kind < wholeChunk || kind > lastChunk || end > len(b) || (end-1)/manifestBlock != at/manifestBlock {
		return 0, 0, false
	}
	sum := crc32.Checksum(b[at+6:end], crc32.MakeTable(crc32.Castagnoli))
	return end, kind, (sum>>15|sum<<17)+0xa282ead8 == binary.LittleEndian.Uint32(b[at:])
}

// flippedBit reports whether flipping one bit would give a valid chunk at an offset.
func flippedBit(b []byte, at int) bool {
	for i := at; i < min(len(b), at+manifestBlock); i++ {
		for bit := range 8 {
			b[i] ^= 1 << bit
			_, _, ok := chunkAt(b, at)
			b[i] ^= 1 << bit
			if ok {
				return true
			}
		}
	}
	return false
}

// wholeRecords returns the end of the valid records at the beginning of b, and the position of the first invalid chunk.
func wholeRecords(b []byte) (end, bad int) {
	at := 0
	for at < len(b) {
		if left := manifestBlock - at%manifestBlock; left < chunkHeader {
			at += left
			continue
		}
		next, kind, ok := chunkAt(b, at)
		if !ok {
			break
		}
		if at = next; kind == wholeChunk || kind == lastChunk {
			end = at
		}
	}
	return end, at
}

// nextRecord returns the position of the first valid record at or after an offset, -1 if there is none.
func nextRecord(b []byte, from int) int {
	for at := from; at < len(b); at++ {
		if _, kind, ok := chunkAt(b, at); ok && kind <= firstChunk {
			return at
		}
	}
	return -1
}
