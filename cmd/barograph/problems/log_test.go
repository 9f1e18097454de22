package problems

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestChangeLog(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var log changeLog
		aMinuteLater := func(list ...Problem) string {
			time.Sleep(time.Minute)
			var out strings.Builder
			log.update(slog.New(slog.NewTextHandler(&out, nil)), list)
			_, line, _ := strings.Cut(strings.TrimSpace(out.String()), "level=")
			return line
		}

		p := Problem{ID: "node-dead", Node: "n2", Severity: Critical, Text: "first"}
		require.Equal(t, `ERROR msg="Problem started" problem=node-dead node=n2 severity=critical text=first`, aMinuteLater(p))
		p.Text = "second"
		require.Empty(t, aMinuteLater(p))
		p.Severity = Warning
		require.Equal(t, `WARN msg="Problem changed its severity" problem=node-dead node=n2 severity=warning text=second`, aMinuteLater(p))
		require.Equal(t, `WARN msg="Problem ended" problem=node-dead node=n2 duration=3m0s was=second`, aMinuteLater())
		require.Empty(t, aMinuteLater())
	})
}
