//go:build !race

package ledger_test

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler/ledger"
)

// Data of version 1 can be read, and is written unchanged as long as nothing newer was committed, so that old nodes can read
// it.
func TestFirstVersion(t *testing.T) {
	data, err := os.ReadFile(filepath.Join("testdata", "v1.json"))
	require.NoError(t, err)
	var parts []string
	for d := json.NewDecoder(bytes.NewReader(data)); d.More(); {
		var part json.RawMessage
		require.NoError(t, d.Decode(&part))
		var b bytes.Buffer
		require.NoError(t, json.Compact(&b, part))
		parts = append(parts, b.String())
	}
	require.Len(t, parts, 11)
	s := ledger.New()
	for i := 0; i+1 < len(parts); i += 2 {
		var c ledger.Command
		require.NoError(t, json.Unmarshal([]byte(parts[i]), &c))
		require.Equal(t, parts[i], string(c.Encode()))
		require.Equal(t, parts[i+1], string(s.Apply([]byte(parts[i]))))
	}
	snapshot, err := s.Snapshot()
	require.NoError(t, err)
	require.Equal(t, parts[10], string(snapshot))
	restored := ledger.New()
	require.NoError(t, restored.Restore(snapshot))
	again, err := restored.Snapshot()
	require.NoError(t, err)
	require.Equal(t, parts[10], string(again))
}

func TestVersionRisesWithTheFirstCommandThatNeedsIt(t *testing.T) {
	s := ledger.New()
	must(t, s, ledger.Command{Set: &ledger.Set{Source: source("a", "b")}})
	require.Equal(t, ledger.FirstVersion, view(s).Version)
	must(t, s, ledger.Command{Alive: &ledger.Alive{At: 1000}})

	snapshot, err := s.Snapshot()
	require.NoError(t, err)
	again := ledger.New()
	require.NoError(t, again.Restore(snapshot))
	require.Equal(t, ledger.OutagesVersion, view(again).Version)
}

func TestUnknownVersions(t *testing.T) {
	s := ledger.New()
	newer := []byte(`{"version":4,"set":{"namespace":"a","name":"b","yaml":"c"}}`)
	_, err := ledger.DecodeResult(s.Apply(newer), 0)
	require.ErrorContains(t, err, "version 4")
	require.ErrorContains(t, s.Reads(newer), "version 4")
	require.NoError(t, s.Reads([]byte(`{"version":2}`)))
	_, err = ledger.DecodeResult(s.Apply([]byte(`{"version":1,"alive":{"at":5}}`)), 0)
	require.ErrorContains(t, err, "needs version 2")
	require.ErrorContains(t, s.Restore([]byte(`{"version":4}`)), "version 4")
	require.Error(t, s.Restore([]byte(`{`)))
	require.NoError(t, s.Restore(nil))
	_, err = ledger.DecodeResult([]byte(`{"verdicts":[""]}`), 2)
	require.ErrorContains(t, err, "1 verdicts for 2")
}
