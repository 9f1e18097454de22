package notify

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// refuses makes a host reject each request that contains one of the words, with all its alerts, like a proxy or a
// receiver other than Alertmanager.
func refuses(h *host, code int, words ...string) {
	h.setAnswer(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		for _, word := range words {
			if bytes.Contains(body, []byte(word)) {
				http.Error(w, "I can't stand "+word, code)
				return
			}
		}
		var alerts []received
		if json.Unmarshal(body, &alerts) != nil {
			alerts = nil // The test will miss them.
		}
		h.mu.Lock()
		defer h.mu.Unlock()
		h.alerts = append(h.alerts, alerts...)
	})
}

// A rejected alert does not block others, and the log has the alert and the reason.
func TestRefusedAlertStandsAlone(t *testing.T) {
	for _, code := range []int{400, 413, 422} {
		bubble.Test(t, func(t *testing.T) {
			var log bytes.Buffer
			net := newNetwork()
			a := net.up(t, "a:1", nil)
			refuses(a, code, "bad")
			o := Options{Dial: net.dial, Logger: slog.New(slog.NewTextHandler(&log, nil))}
			with(t, o, one, func(n *Notifier, reg *prometheus.Registry) {
				var alerts []Alert
				var want []string
				for i := range 200 {
					name := fmt.Sprint("good", i)
					if i%50 == 7 {
						name = fmt.Sprint("bad", i)
					} else {
						want = append(want, name)
					}
					alerts = append(alerts, firing(name))
				}
				n.Send(alerts)
				synctest.Wait()
				require.Equal(t, want, a.names(), "each alert once, in order")
				require.Equal(t, 196.0, total(t, reg, "barograph_notifications_sent_total"))
				require.Equal(t, 4.0, total(t, reg, "barograph_notifications_dropped_total", dropRefused))
				require.Equal(t, 4.0, total(t, reg, "barograph_notifications_errors_total"))
			})
			for _, name := range []string{"bad7", "bad57", "bad107", "bad157"} {
				require.Contains(t, log.String(), name)
			}
			require.Equal(t, 4, strings.Count(log.String(), "I can't stand bad"))
		})
	}
}

// A receiver that rejects everything does not get a request for each alert.
func TestAllRefused(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		net := newNetwork()
		a := net.up(t, "a:1", status(400))
		with(t, Options{Dial: net.dial}, one, func(n *Notifier, reg *prometheus.Registry) {
			var alerts []Alert
			for i := range 256 {
				alerts = append(alerts, firing(fmt.Sprint(i)))
			}
			n.Send(alerts)
			time.Sleep(time.Minute)
			require.LessOrEqual(t, a.tried(), 60)
			require.Equal(t, 256.0, total(t, reg, "barograph_notifications_dropped_total", dropRefused))
		})
	})
}

// If the Alertmanager becomes unavailable while rejected alerts are searched, the others are retried.
func TestRefusalIsInterrupted(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		net := newNetwork()
		a := net.up(t, "a:1", nil)
		a.setAnswer(func(w http.ResponseWriter, r *http.Request) {
			if a.tried() > 3 { // The first three requests have all alerts, the first two, and the first one.
				w.WriteHeader(http.StatusServiceUnavailable)
				return
			}
			w.WriteHeader(http.StatusBadRequest)
		})
		with(t, Options{Dial: net.dial}, one, func(n *Notifier, reg *prometheus.Registry) {
			n.Send([]Alert{firing("1"), firing("2"), firing("3"), firing("4")})
			synctest.Wait()
			require.Equal(t, 3.0, total(t, reg, "barograph_notifications_queue_length"))
			a.setAnswer(nil)
			time.Sleep(longestDelay)
			require.Equal(t, []string{"2", "3", "4"}, a.names())
			require.Equal(t, 1.0, total(t, reg, "barograph_notifications_dropped_total"))
			require.Equal(t, 3.0, total(t, reg, "barograph_notifications_sent_total"))
		})
	})
}

// The last repeat of a resolved alert is sent a moment more than 15 minutes after its end.
func TestLastRepeatOfAResolvedAlert(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		net := newNetwork()
		a := net.up(t, "a:1", nil)
		with(t, Options{Dial: net.dial}, one, func(n *Notifier, reg *prometheus.Registry) {
			over := resolved("x")
			time.Sleep(15*time.Minute + 30*time.Millisecond)
			n.Send([]Alert{over})
			synctest.Wait()
			require.Equal(t, []string{"x!"}, a.names())
			require.Zero(t, total(t, reg, "barograph_notifications_dropped_total"))
		})
	})
}

func TestPlainNames(t *testing.T) {
	for _, tc := range []struct{ from, to labels.Labels }{
		{labels.FromStrings("a_1", "x"), labels.FromStrings("a_1", "x")},
		{labels.FromStrings("host.name", "x", "a:b", "y", "1a", "z", "größe", "9"), labels.FromStrings("host_name", "x", "a_b", "y", "_1a", "z", "gr__e", "9")},
		{labels.FromStrings("a.b", "1", "a_b", "2", "a/b", "3"), labels.FromStrings("a_b_", "1", "a_b", "2", "a_b__", "3")},
	} {
		require.Equal(t, tc.to.String(), plainNames(tc.from).String())
	}
}
