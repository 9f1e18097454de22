package main

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The constants of Prometheus' WAL format. The test writes it itself, to keep Prometheus out of this module.
const (
	walPageBytes     = 32 << 10
	walHeaderBytes   = 7
	walFullFragment  = 1
	walSeriesRecord  = 1
	walSamplesRecord = 2
)

// writeLargeWAL writes a Prometheus WAL that an import cannot sort in memory, and returns its number of samples.
// They belong to the metric history.
func writeLargeWAL(t *testing.T, dir string) int {
	const (
		series  = 2900 // The samples of one scrape just fit into a page.
		scrapes = 2400
	)
	var segment []byte
	for ref := uint64(1); ref <= series; ref++ {
		labels := []string{"__name__", "history", "id", fmt.Sprint(ref)}
		record := binary.BigEndian.AppendUint64([]byte{walSeriesRecord}, ref)
		record = binary.AppendUvarint(record, uint64(len(labels)/2))
		for _, text := range labels {
			record = binary.AppendUvarint(record, uint64(len(text)))
			record = append(record, text...)
		}
		segment = appendWALRecord(segment, record)
	}

	random := rand.New(rand.NewPCG(1, 1)) // Round values would compress too well.
	at := time.Now().Add(-2 * time.Hour)
	for range scrapes {
		// A record starts with a series reference and a time, to which those of its samples are relative.
		at = at.Add(time.Second)
		record := binary.BigEndian.AppendUint64([]byte{walSamplesRecord}, 1)
		record = binary.BigEndian.AppendUint64(record, uint64(at.UnixMilli()))
		for refDelta := range int64(series) {
			record = binary.AppendVarint(record, refDelta)
			record = binary.AppendVarint(record, 0)
			record = binary.BigEndian.AppendUint64(record, math.Float64bits(random.Float64()))
		}
		segment = appendWALRecord(segment, record)
	}

	require.NoError(t, os.Mkdir(dir, 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "00000000"), segment, 0o644))
	return series * scrapes
}

// appendWALRecord appends a record that is smaller than a page. If the current page lacks room, it is padded with zeros.
func appendWALRecord(segment, record []byte) []byte {
	if free := walPageBytes - len(segment)%walPageBytes; free < walHeaderBytes+len(record) {
		segment = append(segment, make([]byte, free)...)
	}
	segment = append(segment, walFullFragment)
	segment = binary.BigEndian.AppendUint16(segment, uint16(len(record)))
	segment = binary.BigEndian.AppendUint32(segment, crc32.Checksum(record, crc32.MakeTable(crc32.Castagnoli)))
	return append(segment, record...)
}
