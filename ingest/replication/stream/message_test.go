package stream

import (
	"encoding/hex"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/golden"
)

var goldenAcks = []ack{
	{seq: 7},
	{seq: 300, rejected: []frame.Rejected{{Index: 0, Reason: frame.TooOld}, {Index: 1000, Reason: frame.UnknownRef}}},
	{seq: 8, code: Full, text: "disk is full"},
}

// goldenFrames returns frames with gaps of both kinds, with equal and different values, and with start times.
func goldenFrames() []*frame.Frame {
	first, second := row(0, 4, 1), row(1, 3, 2)
	second.Refs = append(second.Refs, series.MakeRef(1000, 1), series.MakeRef(2, 1))
	second.Times, second.Values = append(second.Times, 2, 3), append(second.Values, 0.1, math.Inf(1))
	second.Starts = []int64{1, 1, 1, 0, 1}
	return []*frame.Frame{first, second}
}

// goldenMessages returns a message of each kind.
func goldenMessages() [][]byte {
	frames := begin(nil, kindFrames, nodeStatus{behind: true, epoch: 300})
	known, defs := table[sentValue]{limit: 1 << 20}, &frame.Frame{}
	for _, f := range goldenFrames() {
		for _, ref := range f.Refs {
			known.need(ref.Index())
			defs.Series = append(defs.Series, frame.SeriesDef{Ref: ref, Labels: labelsOf(ref)})
		}
	}
	rest := frame.AppendEncode(nil, defs)
	for i, f := range goldenFrames() {
		frames = plainFormat.appendFrame(frames, uint64(7+293*i), rest, f, &known)
		rest = nil
	}
	acks := []byte{kindAcks}
	for i := range goldenAcks {
		acks = appendAck(acks, &goldenAcks[i])
	}
	return [][]byte{
		appendHello(nil), appendWelcome(nil, 1<<24),
		frames, acks,
		appendBeat(nil, kindBeat, nodeStatus{epoch: 7}, 1000), appendBeat(nil, kindAnswer, nodeStatus{behind: true}, 1000),
	}
}

// text returns all elements of a frame.
func text(f *frame.Frame) (list []string) {
	for place := range elements(f) {
		sample, _ := element(f, place)
		list = append(list, fmt.Sprint(refAt(f, place), " ", sample))
	}
	return list
}

func TestGolden(t *testing.T) {
	var lines []string
	for _, msg := range goldenMessages() {
		lines = append(lines, hex.EncodeToString(msg))
	}
	text := strings.Join(lines, "\n") + "\n"
	require.Equal(t, golden.Fixture(t, "testdata/v4.txt", text), text)
}

func TestMessages(t *testing.T) {
	m := goldenMessages()
	require.NoError(t, readHello(m[0]))
	refs, err := readWelcome(m[1])
	require.NoError(t, err)
	require.EqualValues(t, 1<<24, refs)
	frames, said, err := readFrames(nil, m[2])
	require.NoError(t, err)
	require.Equal(t, nodeStatus{behind: true, epoch: 300}, said)
	require.Len(t, frames, 2)
	require.EqualValues(t, 300, frames[1].seq)
	known := table[entry]{limit: 1 << 20}
	for i, want := range goldenFrames() {
		c, got := cutter{fields.Of(frames[i].body, errMessage)}, frame.Frame{}
		if rest := c.Text(); i == 0 {
			require.NoError(t, frame.Decode(&got, rest))
			for _, d := range got.Series {
				*known.need(d.Ref.Index()) = entry{own: d.Ref}
			}
		}
		c.floats(&got, &known)
		require.Equal(t, cutter{fields.Of([]byte{}, errMessage)}, c)
		got.Series = nil
		require.Equal(t, text(want), text(&got))
	}
	acks, err := readAcks(nil, m[3])
	require.NoError(t, err)
	require.Equal(t, goldenAcks, acks)
	said, asked, err := readBeat(m[5], kindAnswer)
	require.NoError(t, err)
	require.Equal(t, nodeStatus{behind: true}, said)
	require.EqualValues(t, 1000, asked)

	for _, msg := range m { // Only one function can read each message.
		n := 0
		for _, read := range []func([]byte) error{
			readHello,
			func(b []byte) error { _, err := readWelcome(b); return err },
			func(b []byte) error { _, _, err := readFrames(nil, b); return err },
			func(b []byte) error { _, err := readAcks(nil, b); return err },
			func(b []byte) error { _, _, err := readBeat(b, kindBeat); return err },
			func(b []byte) error { _, _, err := readBeat(b, kindAnswer); return err },
		} {
			if read(msg) == nil {
				n++
			}
			require.ErrorIs(t, read(nil), errMessage)
		}
		require.Equal(t, 1, n)
	}
}
