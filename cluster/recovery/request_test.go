package recovery

import (
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/base/durable"
)

func TestRequestFormat(t *testing.T) {
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	for line, request := range map[string]Request{
		"2026-01-02T03:04:05Z 10.0.0.1:11014":                       {At: at, Addr: "10.0.0.1:11014"},
		"2026-01-02T03:04:05Z 10.0.0.1:11014 reset=usage deleted=7": {At: at, Addr: "10.0.0.1:11014", Reset: "usage", Deleted: 7},
	} {
		fs := vfs.NewMem()
		require.NoError(t, request.Save(fs, "/"))
		saved, err := durable.Read(fs, "/recover", maxRequestBytes)
		require.NoError(t, err)
		require.Equal(t, line, string(saved))

		parsed, err := parseRequest(line)
		require.NoError(t, err)
		require.Equal(t, request, parsed)
	}

	for _, line := range []string{"", "today a:1", "2026-01-02T03:04:05Z a:1 deleted=x", "2026-01-02T03:04:05Z a:1 other=1"} {
		_, err := parseRequest(line)
		require.Error(t, err, line)
	}
}
