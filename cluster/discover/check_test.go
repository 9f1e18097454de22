package discover

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"

	"github.com/prometheus/prometheus/discovery/targetgroup"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestValidateRefreshInterval(t *testing.T) {
	for text, valid := range map[string]bool{
		"dns_sd_configs: [{names: [a]}]":                            true,
		"dns_sd_configs: [{names: [a], refresh_interval: 0s}]":      false,
		"consul_sd_configs: [{server: a, refresh_interval: null}]":  false,
		"http_sd_configs: [{url: 'http://a', refresh_interval: }]":  false,
		"file_sd_configs: [{files: [a.yml], refresh_interval: 0s}]": true,
		"static_configs: [{targets: [a]}]":                          true,
	} {
		require.Equal(t, valid, Validate(parseConfig(t, text)) == nil, text)
	}
}

// A discovery that panics on a setting that Validate has not seen fails like any other.
func TestPanicIsAFailure(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		refuse := func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("refused") }
		m := NewMetrics(nil)
		d := New(parseConfig(t, "http_sd_configs: [{url: 'http://a', refresh_interval: 0s}]"), Options{Metrics: m, Dial: refuse})
		go d.Run(t.Context(), make(chan []*targetgroup.Group))

		synctest.Wait()
		failures := m.Failures()
		require.Len(t, failures, 1)
		require.Contains(t, failures[0].Reason, "the discovery has panicked")
	})
}
