package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestVictoriaBusy(t *testing.T) {
	for metric, want := range map[string]bool{
		`vm_parts{type="storage/inmemory"} 2`:    true,
		`vm_parts{type="indexdb/inmemory"} 10`:   true,
		`vm_active_merges{type="storage/big"} 1`: true,
		`vm_active_merges{type="indexdb"} 1`:     true,
		`vm_active_force_merges 1`:               true,
		`vm_parts{type="storage/inmemory"} 0`:    false,
		`vm_parts{type="storage/small"} 7`:       false,
		`vm_active_force_merges 0`:               false,
	} {
		require.Equal(t, want, victoriaBusy.MatchString("go_goroutines 9\n"+metric+"\n"), metric)
	}
}
