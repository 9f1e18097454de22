package fileimport

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUploadFormat(t *testing.T) {
	const open, text, unsaid = "application/openmetrics-text; version=1.0.0; charset=utf-8", "text/plain; version=0.0.4; charset=utf-8", "text/plain"
	for _, tc := range []struct{ path, format, want string }{
		{"a.txt", "auto", unsaid},
		{"dumps.om/a.prom.zst", "auto", unsaid},
		{"a.openmetrics", "auto", open},
		{"DUMP.OM", "auto", open},
		{"dump.OM.GZ", "auto", open},
		{"a.om", "text", text},
		{"-", "openmetrics", open},
	} {
		require.Equal(t, tc.want, (&upload{Path: tc.path, Format: tc.format}).contentType(), tc.path)
	}
}
