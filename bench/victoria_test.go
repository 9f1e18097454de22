package main

import (
	"net/http"
	"net/http/httptest"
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

func TestForceFlushPosts(t *testing.T) {
	for accepted, succeeds := range map[string]bool{http.MethodPost: true, http.MethodGet: false} {
		mux := http.NewServeMux()
		mux.HandleFunc(accepted+" /internal/force_flush", func(http.ResponseWriter, *http.Request) {})
		victoria := httptest.NewServer(mux)
		t.Cleanup(victoria.Close)

		err := forceFlush(t.Context(), &server{addr: victoria.Listener.Addr().String()})
		require.Equal(t, succeeds, err == nil, "%s: %v", accepted, err)
	}
}
