//go:build !race

package frame_test

import (
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/storagetest/golden"
)

// The fixture has one frame a line: those of a log, then one that needs no other frame.
func TestGolden(t *testing.T) { versions(t, testGolden) }

func testGolden(t *testing.T, version int) {
	r := rand.New(rand.NewPCG(11, 11))
	values := map[uint32]float64{}
	var frames []*frame.Frame
	for range 12 {
		frames = append(frames, logFrame(r, values))
	}
	e, lines := newEncoder(version), []string{}
	for _, f := range frames {
		lines = append(lines, hex.EncodeToString(encode(t, e, f)))
	}
	lines = append(lines, hex.EncodeToString(frame.AppendEncode(nil, frames[0])), "")
	text := golden.Fixture(t, fmt.Sprintf("testdata/v%d.txt", version), strings.Join(lines, "\n")) // Not compared: zstd may improve.
	lines = strings.Split(strings.TrimSuffix(text, "\n"), "\n")
	require.Len(t, lines, len(frames)+1)
	d := frame.NewDecoder()
	var got frame.Frame
	for i, f := range append(frames, frames[0]) {
		b, err := hex.DecodeString(lines[i])
		require.NoError(t, err)
		require.NoError(t, d.Decode(&got, b))
		require.Equal(t, flat(f), flat(&got))
	}
}
