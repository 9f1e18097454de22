package alertmanager

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestEachReceiverFindsItsNode(t *testing.T) {
	inRig(t, withReceiver("webhook_configs: [{url: 'http://east/'}, {url: 'http://west/'}]"), func(r *rig) {
		r.nodes[0].blocked.Store("east")
		r.start().blocked.Store("east")
		r.start().blocked.Store("west")
		r.fire("a")
		r.expect(20*time.Second, "a+", "a+")
		r.expect(10 * time.Minute)
		require.Empty(r.t, r.nodes[0].Status().Failing)

		r.resolve("a")
		r.nodes[2].stop()
		r.nodes[0].blocked.Store("")
		r.expect(70*time.Second, "a-", "a-")
	})
}

func TestNothingFlapsIfAllNodesFail(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		r.start()
		r.start()
		term := r.state.Dispatcher().Term
		var attempts atomic.Int64
		r.respondWith(func(w http.ResponseWriter, req *http.Request) bool {
			attempts.Add(1)
			return failWith(http.StatusBadGateway)(w, req)
		})
		r.fire("a")
		r.expect(30 * time.Minute)
		require.Equal(r.t, term, r.state.Dispatcher().Term)
		require.Len(r.t, r.nodes[0].Status().Failing, 1)
		require.Less(r.t, attempts.Load(), int64(90), "about two a minute")

		r.respondWith(nil)
		r.expect(time.Minute, "a+")
	})
}

func TestHangingRequestIsRepeatedWithinTheGroupInterval(t *testing.T) {
	inRig(t, strings.Replace(basic, "group_interval: 1m", "group_interval: 1h", 1), func(r *rig) {
		r.start()
		r.respondWith(hang)
		r.fire("a")
		r.expect(time.Minute)
		r.respondWith(nil)
		r.expect(15*time.Second, "a+")
	})
}

func TestBacklogIsReported(t *testing.T) {
	inRig(t, strings.Replace(basic, "[alertname]", "[id]", 1), func(r *rig) {
		r.respondWith(func(http.ResponseWriter, *http.Request) bool {
			time.Sleep(20 * time.Second)
			return true
		})
		r.fire(numbered(10 * maxSends)...)
		time.Sleep(2 * time.Minute)
		require.Len(r.t, r.nodes[0].Status().Backlogs, 1)
		time.Sleep(3 * time.Minute)
		require.Empty(r.t, r.nodes[0].Status().Backlogs)
		require.Len(r.t, r.take(), 10*maxSends)
	})
}
