package alertmanager

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/alertmanager/alert"
	"github.com/prometheus/alertmanager/notify"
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
		require.Less(r.t, attempts.Load(), int64(90*laterPassNodes), "about two passes a minute")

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

func TestOnlyTheDispatcherIsAllowed(t *testing.T) {
	inRig(t, strings.Replace(basic, "group_interval: 1m", "group_interval: 1h", 1), func(r *rig) {
		r.start().forbidden.Store(true)
		r.start().forbidden.Store(true)
		r.respondWith(failWith(http.StatusServiceUnavailable))
		r.fire("a")
		r.expect(2 * time.Minute)
		require.Contains(r.t, r.nodes[0].Status().Failing[0].Err, "503")
		r.respondWith(nil)
		r.expect(40*time.Second, "a+")

		r.respondWith(failWith(http.StatusBadRequest))
		r.fire("b alertname=B", "c alertname=C")
		r.expect(time.Minute)
		r.respondWith(nil)
		r.fire("d alertname=D")
		r.expect(15*time.Second, "d+")
	})
}

func TestNodeWithAnotherFileDeclines(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		r.start()
		r.reload(withReceiver("webhook_configs: [{url: 'http://pager/pager'}, {url: 'http://hooks/hook'}]"))
		r.start().blocked.Store("pager") // With this node, the new file has a majority.
		r.nodes[0].blocked.Store("pager")
		r.fire("a")
		r.expect(time.Minute, "a+")
		require.NoError(r.t, r.nodes[1].Reload())
		require.Equal(r.t, "/pager", r.expect(time.Minute, "a+")[0].path)
	})
}

func TestDispatcherWithAnInvalidFileGivesWay(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		other := r.start()
		r.configure("route: [")
		for _, n := range r.nodes {
			require.Error(r.t, n.Reload())
			time.Sleep(30 * time.Second)
		}
		require.True(r.t, r.nodes[0].dispatches())

		r.configure(basic)
		require.NoError(r.t, other.Reload())
		time.Sleep(time.Minute)
		require.True(r.t, other.dispatches())
	})
}

// hangsOnce ignores its timeout on the first call, like the integration for mail.
type hangsOnce struct {
	calls atomic.Int64
	ended <-chan struct{}
}

func (*hangsOnce) SendResolved() bool { return false }

func (h *hangsOnce) Notify(context.Context, ...*alert.Alert) notify.NotifyVerdict {
	if h.calls.Add(1) == 1 {
		<-h.ended
	}
	return notify.Success()
}

func TestAttemptThatCannotBeInterruptedIsAbandoned(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		mail := &hangsOnce{ended: r.t.Context().Done()}
		c, err := load(&r.nodes[0].opts, r.nodes[0].shared, nil)
		require.NoError(r.t, err)
		c.receivers["hook"][0].Integration = notify.NewIntegration(mail, mail, "webhook", 0, "hook")
		require.NoError(r.t, r.nodes[0].adopt(c, nil))

		r.fire("a")
		time.Sleep(80 * time.Second)
		require.EqualValues(r.t, 2, mail.calls.Load())
	})
}
