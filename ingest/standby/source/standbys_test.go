package source

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestStandbys(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a, b := New(Options{}), New(Options{})
		request := func(s *Source, h http.Header) time.Time {
			time.Sleep(time.Second)
			s.standbys.record(&http.Request{RemoteAddr: "192.0.2.1:1234", Header: h})
			return time.Now().UTC()
		}
		seen := request(a, nil)
		require.Equal(t, []Standby{{ID: "192.0.2.1", Name: "192.0.2.1", LastSeen: seen}}, a.Standbys(), "release 0.2.0 sends no header")

		want := Standby{ID: "1", Name: "zürich & co\n", BacklogSeconds: 5, TakesDeltas: true}
		request(a, want.Header())
		want.Until = seen.Add(time.Millisecond)
		want.LastSeen = request(b, want.Header())
		require.Equal(t, []Standby{want}, MergeStandbys(append(a.Standbys(), b.Standbys()...)))

		for i := range maxStandbys {
			request(a, Standby{ID: fmt.Sprint("other", i)}.Header())
		}
		all := MergeStandbys(a.Standbys())
		require.Len(t, all, maxStandbys)
		require.Equal(t, "other0", all[0].ID)
		time.Sleep(forgetStandbyAfter + time.Second)
		require.Empty(t, a.Standbys())
	})
}

func TestInvalidStandbyHeader(t *testing.T) {
	for _, text := range []string{"%", "until=yesterday&backlog=-1", "until=9999-12-31T23:59:59-10:00", "until=0000-01-01T00:00:00%2B10:00&backlog=1e99"} {
		require.Equal(t, Standby{ID: "host", Name: "host"}, standbyOf(http.Header{standbyHeader: {text}}, "host"), text)
	}
	s := standbyOf(Standby{Name: "a" + strings.Repeat("ü", 1000)}.Header(), "host")
	require.Equal(t, "a"+strings.Repeat("ü", maxNameBytes/2-1), s.Name)
	require.Equal(t, "a?", standbyOf(Standby{Name: "a\xff"}.Header(), "host").Name)
}
