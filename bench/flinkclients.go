package main

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"
)

// pushTimeout is the time after which Flink's reporter gives up.
const pushTimeout = 10 * time.Second

const (
	textContentType     = "text/plain; version=0.0.4; charset=utf-8"
	protobufContentType = "application/vnd.google.protobuf; proto=io.prometheus.client.MetricFamily; encoding=delimited"
)

var flinkBodies = sync.Pool{New: func() any { return new([]byte) }}

// flinkLoad is all clients of one target.
type flinkLoad struct {
	plan   *flinkPlan
	target *pushTarget
	began  time.Time
	log    *pushLog
}

func newFlinkLoad(plan *flinkPlan, t *pushTarget, began time.Time) *flinkLoad {
	return &flinkLoad{plan: plan, target: t, began: began, log: newPushLog(plan)}
}

// flinkClient is the instance in a slot.
type flinkClient struct {
	kind           *clientKind
	slot, instance int
	conn           connection
	addr           string // of conn
}

// runClient runs the instance in a slot, and then its replacement. Like Flink, neither repeats a push that has failed. Pushes are
// due at fixed times, so that a slow target is offered the same load as a fast one.
func (l *flinkLoad) runClient(ctx context.Context, slot int) {
	c := &flinkClient{kind: l.plan.kindOf(slot), slot: slot, instance: slot}
	defer c.conn.close()

	for due := l.plan.firstPush(slot); due < l.plan.length(); due += l.plan.interval {
		if !pause(ctx, time.Until(l.began.Add(due))) || ctx.Err() != nil {
			return
		}
		if time.Since(l.began) >= due+l.plan.interval {
			l.log.skip(due) // The client has waited for a response until the next push became due.
			continue
		}

		if c.instance == slot && l.plan.isReplaced(slot, due) {
			l.replace(ctx, c)
		}
		began := time.Now()
		err := l.push(ctx, c, int(due/l.plan.interval))
		l.log.record(c.instance, due, time.Since(began), err)
	}
}

// replace ends a client's instance, and gives it the identity of a new one.
func (l *flinkLoad) replace(ctx context.Context, c *flinkClient) {
	// Deleting a shared group would also delete the series of the instances that go on.
	if group, shared := l.plan.groupOf(c.instance); l.target.keepsGroups && !l.plan.abandon && !shared {
		_ = l.request(ctx, c, http.MethodDelete, l.target.path(group), textContentType, nil) // Flink ignores a failure too.
	}
	c.conn.close()
	c.instance += l.plan.clients()
}

func (l *flinkLoad) push(ctx context.Context, c *flinkClient, round int) error {
	body := flinkBodies.Get().(*[]byte)
	defer flinkBodies.Put(body)

	contentType := textContentType
	if c.kind.java || l.target.onlyText {
		*body = c.kind.appendText((*body)[:0], c.instance, round)
	} else {
		contentType = protobufContentType
		*body = c.kind.appendProtobuf((*body)[:0], c.instance, round)
	}
	group, _ := l.plan.groupOf(c.instance)
	return l.request(ctx, c, http.MethodPut, l.target.path(group), contentType, *body)
}

func (l *flinkLoad) request(ctx context.Context, c *flinkClient, method, path, contentType string, body []byte) error {
	ctx, cancel := context.WithTimeout(ctx, pushTimeout)
	defer cancel()

	// Java keeps an idle connection for only five seconds, unless the server announces more.
	expired := c.kind.java && !c.conn.keepAliveAnnounced
	if addr := l.target.addrFor(c.slot); addr != c.addr || expired {
		c.conn.close()
		c.addr = addr
	}

	own := "User-Agent: Go-http-client/1.1\r\n"
	if c.kind.java {
		own = "User-Agent: Java/17.0.21.1\r\nConnection: keep-alive\r\n"
	}
	header := fmt.Appendf(nil, "%s %s HTTP/1.1\r\nHost: %s\r\n%sContent-Type: %s\r\nContent-Length: %d\r\n\r\n",
		method, path, c.addr, own, contentType, len(body))
	return c.conn.request(ctx, c.addr, header, body)
}
