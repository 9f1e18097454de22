package problems

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/remotewrite/sender"
)

func TestRemoteWrite(t *testing.T) {
	k := three()
	k.RemoteWrite.Destinations = []sender.Status{{ID: "central", State: sender.Failing, Lag: maxRemoteWriteLag, Error: "connection refused"}}
	require.Empty(t, List(k))

	k.RemoteWrite.Destinations[0].Lag = 3 * time.Hour
	require.Equal(t, []string{"warning remote-write-late "}, ids(k))
	require.Regexp(t, `central is about 3 hours behind\..* The last error was: connection refused\.`, text(List(k)))
	require.Contains(t, List(k)[0].Mend, "sample_age_limit")

	k.RemoteWrite.Destinations[0] = sender.Status{ID: "central", State: sender.Sending, Rejection: "401 Unauthorized"}
	require.Equal(t, []string{"warning remote-write-rejected "}, ids(k))
	require.Contains(t, text(List(k)), "401 Unauthorized")

	loss := sender.Loss{
		Destination: "central", Cause: sender.Removed,
		Maxt: 3_600_000,
	}
	k.RemoteWrite = sender.Overview{Losses: []sender.Loss{loss}}
	require.Equal(t, []string{"warning remote-write-lost "}, ids(k))
	require.Contains(t, text(List(k)), "central has given up samples from 1970-01-01T00:00:00Z to 1970-01-01T01:00:00Z, because its entry")

	for _, cause := range []sender.Cause{sender.Unconfirmed, sender.Untracked} {
		k.RemoteWrite.Losses[0].Cause = cause
		require.Equal(t, []string{"warning remote-write-unconfirmed "}, ids(k))
		require.Contains(t, text(List(k)), "samples from 1970-01-01T00:00:00Z to 1970-01-01T01:00:00Z")
	}

	k.RemoteWrite = sender.Overview{Unconfirmed: true}
	require.Equal(t, []string{"warning remote-write-off "}, ids(k))
}

func TestUnusableDestinations(t *testing.T) {
	n := newFakeNode(t)
	own := &n.parts.remoteWrite
	*own = sender.Overview{Destinations: []sender.Status{{ID: "good", State: sender.Sending}, {ID: "central", State: sender.Unusable, Error: "no such file"}}}
	k := three()
	k.Status.Nodes[1].Conditions, k.Status.Nodes[2].Conditions = n.conditions(now), n.conditions(now)
	require.Equal(t, []string{"warning remote-write-unusable "}, ids(k))
	require.Contains(t, text(List(k)), `The entry "central" of remote_write is left out on n2 and n3: no such file.`)

	for i := range 50 {
		own.Destinations = append(own.Destinations, sender.Status{ID: fmt.Sprint(i, strings.Repeat("ü", 200)), State: sender.Unusable, Error: "a typo"})
	}
	k.Status.Nodes[0].Conditions = n.conditions(now)
	require.Len(t, List(k), maxUnusable)
	require.Contains(t, text(List(k)), "ü…\" of remote_write is left out on n1: a typo. In all, 51 entries")
}
