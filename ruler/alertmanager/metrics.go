package alertmanager

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/barograph-db/barograph/ruler/alertmanager/robot"
)

type metrics struct {
	dispatching, alerts, configOK prometheus.Gauge
	notifications, refused        *prometheus.CounterVec
	unsaved, evicted, relayed     prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) *metrics {
	const prefix = "barograph_alertmanager_"
	f := promauto.With(reg)
	m := &metrics{
		dispatching: f.NewGauge(prometheus.GaugeOpts{Name: prefix + "dispatching", Help: "1 if this node is the one that sends notifications."}),
		alerts:      f.NewGauge(prometheus.GaugeOpts{Name: prefix + "alerts", Help: "Firing alerts, including muted ones. It is 0 except on the node that sends notifications."}),
		configOK: f.NewGauge(prometheus.GaugeOpts{
			Name: prefix + "config_last_reload_successful", Help: "1 if the last attempt to load alertmanager.yml has succeeded.",
		}),
		notifications: f.NewCounterVec(prometheus.CounterOpts{
			Name: prefix + "notifications_total", Help: "Attempts to send a notification, by result: sent, failed or rate_limited.",
		}, []string{"receiver", "integration", "result"}),
		refused: f.NewCounterVec(prometheus.CounterOpts{
			Name: prefix + "refused_total", Help: "Posted alerts and silences that were invalid or beyond a limit.",
		}, []string{"kind"}),
		evicted: f.NewCounter(prometheus.CounterOpts{
			Name: prefix + "evicted_total", Help: "Resolved alerts that gave way to firing ones before all receivers had their ends.",
		}),
		relayed: f.NewCounter(prometheus.CounterOpts{
			Name: prefix + "relayed_total", Help: "Notifications that another node has sent for this one.",
		}),
		unsaved: f.NewCounter(prometheus.CounterOpts{
			Name: prefix + "unsaved_total", Help: "Alerts of rules and entries of the notification log that did not fit into the replicated state.",
		}),
	}
	m.refused.WithLabelValues("alert")
	m.refused.WithLabelValues("silence")
	return m
}

// prepare makes the series of a configuration start at zero, so that increase sees the first failure.
func (m *metrics) prepare(c *Config) {
	for _, list := range c.receivers {
		for _, to := range list {
			m.notifications.WithLabelValues(to.receiver, to.Name(), "sent")
			m.notifications.WithLabelValues(to.receiver, to.Name(), "failed")
		}
	}
}

func (m *metrics) count(to *integration, err error) {
	result := "sent"
	if _, limited := errors.AsType[*robot.RateError](err); limited {
		result = "rate_limited"
	} else if err != nil {
		result = "failed"
	}
	m.notifications.WithLabelValues(to.receiver, to.Name(), result).Inc()
}
