package querier

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/barograph-db/barograph/querier/internal/scheduler"
)

// If a query crashes the node, clients often send it again as soon as the node is back. So the running queries are
// recorded in a small file, with one slot each: a record is written when the query starts, and cleared when it ends.
// The file is mapped into memory, since two writes would take a twentieth of a light query's time. The records survive a
// crash of the process, which is enough, since a crash of the machine is not the query's fault. Queries that are found in
// the file at the next start are suspects. Most of them are innocent, so the first time they are only logged. A query that
// was running during two crashes is rejected for a while.
//
//	file   = "BGAQ" | version u8 (1) | zeros to slotSize | slot...
//	slot   = crc32c u32 of the rest | crashes u8 | state u8 | len(text) u16 | started i64 unix ms
//	         | hash u64 | text | zeros to slotSize
//	state    0 empty, 1 running, 2 suspect
//
// All numbers are little endian. A slot with a wrong checksum counts as empty. The first slots are those of the queues,
// and the others have suspects of earlier crashes.
type activeFile struct {
	mu struct {
		sync.RWMutex          // locked to close
		image        []byte   // content of the file, mapped; nil if nothing is recorded
		file         *os.File // only on a file system that can't map files: changes are written
	}
	suspects []record
	failures atomic.Int64 // failed writes
}

const (
	activeMagic   = "BGAQ\x01"
	slotSize      = 1024
	slotHeader    = 24
	maxSlots      = 4096
	maxSuspects   = 256
	maxActiveFile = (1 + maxSlots + 2*scheduler.MaxRuleSlots + maxSuspects) * slotSize

	stateRunning = 1
	stateSuspect = 2

	suspectFor = time.Hour        // how long a suspect is remembered
	refusedFor = 10 * time.Minute // how long after the start a repeated suspect is rejected
	crashesBad = 2
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// record is a recorded query.
type record struct {
	state   uint8
	crashes uint8
	started time.Time
	hash    uint64
	text    string // the beginning of its text

	refusedUntil time.Time // not in the file
}

// openActiveFile reads the queries that were running, and starts a new file. With an empty path nothing is recorded.
func openActiveFile(path string, slots int, now time.Time) (*activeFile, error) {
	if path == "" {
		return &activeFile{}, nil
	}
	old, err := readActiveFile(path)
	if err != nil {
		return nil, fmt.Errorf("read active queries: %w", err)
	}
	a := &activeFile{suspects: suspects(old, now)}
	image := make([]byte, slotSize*(1+slots+len(a.suspects)))
	copy(image, activeMagic)
	for i, s := range a.suspects {
		encodeSlot(image[slotSize*(1+slots+i):][:slotSize], s)
	}
	if err := a.create(path, image); err != nil {
		return nil, fmt.Errorf("write active queries: %w", err)
	}
	return a, nil
}

// create replaces the content of the file and maps it. All of it is written first, so that later changes need no more space
// on disk.
func (a *activeFile) create(path string, image []byte) error {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o640)
	if err != nil {
		return err
	}
	if _, err = file.WriteAt(image, 0); err == nil {
		err = file.Truncate(int64(len(image)))
	}
	if err != nil {
		return errors.Join(err, file.Close())
	}
	a.mu.image, err = syscall.Mmap(int(file.Fd()), 0, len(image), syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	if err != nil {
		a.mu.image, a.mu.file = image, file
		return nil
	}
	return file.Close() // The mapping stays.
}

func readActiveFile(path string) ([]record, error) {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, err
	case info.Size() > maxActiveFile:
		return nil, nil // Another kind of file.
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return decodeActive(b), nil
}

// decodeActive decodes the records in a file, and returns none if it is another kind of file.
func decodeActive(b []byte) []record {
	if len(b) < slotSize || len(b) > maxActiveFile || !bytes.HasPrefix(b, []byte(activeMagic)) {
		return nil
	}
	var out []record
	for b = b[slotSize:]; len(b) >= slotSize; b = b[slotSize:] {
		if r, ok := decodeSlot(b[:slotSize]); ok {
			out = append(out, r)
		}
	}
	return out
}

func decodeSlot(b []byte) (record, bool) {
	n := int(binary.LittleEndian.Uint16(b[6:]))
	if n > slotSize-slotHeader || crc32.Checksum(b[4:slotHeader+n], castagnoli) != binary.LittleEndian.Uint32(b) {
		return record{}, false
	}
	r := record{
		crashes: b[4],
		state:   b[5],
		started: time.UnixMilli(int64(binary.LittleEndian.Uint64(b[8:]))),
		hash:    binary.LittleEndian.Uint64(b[16:]),
		text:    string(b[slotHeader : slotHeader+n]),
	}
	return r, r.state == stateRunning || r.state == stateSuspect
}

// encodeSlot writes a record to a slot. The text is cut if it is too long.
func encodeSlot(b []byte, r record) {
	b[4], b[5] = r.crashes, r.state
	n := copy(b[slotHeader:], r.text)
	clear(b[slotHeader+n:])
	binary.LittleEndian.PutUint16(b[6:], uint16(n))
	binary.LittleEndian.PutUint64(b[8:], uint64(r.started.UnixMilli()))
	binary.LittleEndian.PutUint64(b[16:], r.hash)
	binary.LittleEndian.PutUint32(b, crc32.Checksum(b[4:slotHeader+n], castagnoli))
}

// suspects returns the suspects after a restart: queries that were running have one more crash, and old suspects are
// removed.
func suspects(old []record, now time.Time) []record {
	byHash := map[uint64]record{}
	for _, r := range old {
		if r.state == stateRunning {
			r.crashes = min(r.crashes, 254) + 1
			if r.crashes >= crashesBad {
				r.refusedUntil = now.Add(refusedFor)
			}
		} else if now.Sub(r.started) > suspectFor {
			continue
		}
		r.state = stateSuspect
		if r.crashes > byHash[r.hash].crashes {
			byHash[r.hash] = r
		}
	}
	out := make([]record, 0, len(byHash))
	for _, r := range byHash {
		out = append(out, r)
	}
	slices.SortFunc(out, func(a, b record) int { return b.started.Compare(a.started) })
	return out[:min(len(out), maxSuspects)]
}

// suspect returns the record of a query if it was running during a crash.
func (a *activeFile) suspect(hash uint64) (record, bool) {
	i := slices.IndexFunc(a.suspects, func(s record) bool { return s.hash == hash })
	if i < 0 {
		return record{}, false
	}
	return a.suspects[i], true
}

// refuse returns an error for a query that was running during repeated crashes.
func (a *activeFile) refuse(text string, now time.Time) error {
	if len(a.suspects) == 0 {
		return nil
	}
	s, ok := a.suspect(xxhash.Sum64String(text))
	if !ok || !now.Before(s.refusedUntil) {
		return nil
	}
	return &Error{Kind: Execution, Err: fmt.Errorf(
		"the query was running during the last %d crashes of this node, and is rejected until %s (err-barograph-query-suspect)",
		s.crashes, s.refusedUntil.UTC().Format(time.RFC3339))}
}

// begin records a query in a slot.
func (a *activeFile) begin(slot int, text string, now time.Time) {
	a.change(slot, func(b []byte) {
		r := record{state: stateRunning, started: now, hash: xxhash.Sum64String(text), text: text}
		if s, ok := a.suspect(r.hash); ok {
			r.crashes = s.crashes
		}
		encodeSlot(b, r)
	})
}

// end clears the slot.
func (a *activeFile) end(slot int) {
	a.change(slot, func(b []byte) { clear(b[:slotHeader]) })
}

// change changes a slot. If the file was cut or its disk fails, that is a fault of memory, and the query continues without a
// record.
func (a *activeFile) change(slot int, do func(b []byte)) {
	a.mu.RLock()
	defer a.mu.RUnlock()
	if a.mu.image == nil {
		return
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if recover() != nil {
			a.failures.Add(1)
		}
	}()
	at := (1 + slot) * slotSize
	b := a.mu.image[at:][:slotSize]
	do(b)
	if a.mu.file == nil {
		return
	}
	if _, err := a.mu.file.WriteAt(b, int64(at)); err != nil {
		a.failures.Add(1)
	}
}

func (a *activeFile) close() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	image := a.mu.image
	a.mu.image = nil
	switch {
	case image == nil:
		return nil
	case a.mu.file != nil:
		return a.mu.file.Close()
	}
	return syscall.Munmap(image)
}
