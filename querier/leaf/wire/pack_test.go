package wire

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// All batches of a response share the buffers of its sender, and all requests the decompressor, which also gets damaged batches.
func TestBatchesKeepNoState(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	randomBytes := func() []byte {
		b, symbols := make([]byte, rng.IntN(1<<rng.IntN(15))), 1<<rng.IntN(9)
		for i := range b {
			b[i] = byte(rng.IntN(symbols))
		}
		return b
	}
	unlimited := func(int64) error { return nil }

	reusedConn := &lastMessage{}
	reused, refused := &sender{conn: reusedConn}, 0
	for range 100 {
		head, rows := randomBytes(), randomBytes()
		freshConn := &lastMessage{}
		require.NoError(t, (&sender{conn: freshConn}).sendBatch(head, rows))
		require.NoError(t, reused.sendBatch(head, rows))
		require.Equal(t, freshConn.body, reusedConn.body)

		damaged := bytes.Clone(reusedConn.body)
		damaged[rng.IntN(len(damaged))] ^= 0xff
		if _, _, err := openBatch(damaged, unlimited); err != nil {
			refused++
		}

		gotHead, gotRows, err := openBatch(reusedConn.body, unlimited)
		require.NoError(t, err)
		require.Equal(t, string(head), string(gotHead))
		require.Equal(t, string(rows), string(gotRows))
	}
	require.Positive(t, refused)
}

// lastMessage keeps the body of the last message that was sent.
type lastMessage struct {
	Conn
	body []byte
}

func (c *lastMessage) Send(msg []byte) error {
	c.body = bytes.Clone(msg[1:])
	return nil
}
