package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFirstVersion(t *testing.T) {
	for text, want := range map[string]string{
		"barograph, version 0.3.0-dev (branch: , revision: unknown)": "0.3.0",
		"prometheus, version 2.42.0+ds (branch: debian/sid)":         "2.42.0",
		"victoria-metrics-20260817-101500-tags-v1.150.0-0-g1234567":  "1.150.0",
		"1.79.5+ds1-2+b5": "1.79.5",
		"prometheus, version  (branch: )\n  go version: go1.26.8": "",
	} {
		require.Equal(t, want, firstVersion(text), text)
	}
}
