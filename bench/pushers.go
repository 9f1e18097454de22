package main

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"os"
	"strconv"
	"time"

	"github.com/klauspost/compress/s2"
)

// pushed is a series that each client pushes, in the format of Flink's reporter. Its labels contain the client's name.
type pushed struct {
	head, tail string // the series' line before and after the client's name
	labels     []label
	family     string // the comment lines before the series, if it is the first of its family
	moves      bool
}

// pusherName and jobName return the names of the nth client.
func pusherName(n int) string {
	return "10_0_" + strconv.Itoa(n>>8) + "_" + strconv.Itoa(n&255) + ":36139_41d706"
}
func jobName(n int) string { return "flink" + strconv.Itoa(n) }

// pushedSeries returns n series, two of each family. Four in ten change with each push.
func pushedSeries(n int) []pushed {
	all := make([]pushed, n)
	for i := range all {
		name := "flink_taskmanager_job_task_operator_field" + strconv.Itoa(i/2)
		task := []string{"Source:_Socket_Stream", "Sink:_Writer"}[i%2]
		p := pushed{
			head: name + `{host="10_0_0_1",job_name="lines",task_name="` + task + `",subtask_index="0",tm_id="`, tail: `",} `, moves: i/2%5 < 2,
			labels: []label{
				{"__name__", name}, {"host", "10_0_0_1"}, {"job", ""}, {"job_name", "lines"}, {"subtask_index", "0"}, {"task_name", task}, {"tm_id", ""},
			},
		}
		if i%2 == 0 {
			p.family = "# HELP " + name + " field" + strconv.Itoa(i/2) + " (scope: taskmanager_job_task_operator)\n# TYPE " + name + " gauge\n"
		}
		all[i] = p
	}
	return all
}

// value returns the value of a client's series in a round.
func (p *pushed) value(pusher, i, round int) float64 {
	v := pusher * 7919 % 1000 * (i % 7)
	if p.moves {
		v += round * (1 + (pusher+i)%1000)
	}
	return float64(v)
}

// appendText appends the body of a push in text format.
func appendText(dst []byte, all []pushed, pusher, round int) []byte {
	name := pusherName(pusher)
	for i := range all {
		p := &all[i]
		dst = append(append(append(append(dst, p.family...), p.head...), name...), p.tail...)
		dst = strconv.AppendFloat(dst, p.value(pusher, i, round), 'f', 1, 64)
		dst = append(dst, '\n')
	}
	return dst
}

// appendWrite appends the same samples as fields of prometheus.WriteRequest.
func appendWrite(dst []byte, all []pushed, pusher, round int, t int64) []byte {
	var ls []label
	var ts []byte
	for i := range all {
		p := &all[i]
		ls = append(ls[:0], p.labels...)
		ls[2].value, ls[6].value = jobName(pusher), pusherName(pusher)
		ts = appendWireLabels(ts[:0], ls)
		var b [32]byte
		n := append(b[:0], 1<<3|1)
		n = binary.LittleEndian.AppendUint64(n, math.Float64bits(p.value(pusher, i, round)))
		n = binary.AppendUvarint(append(n, 2<<3), uint64(t))
		ts = append(append(ts, 2<<3|2, byte(len(n))), n...)
		dst = append(dst, 1<<3|2)
		dst = binary.AppendUvarint(dst, uint64(len(ts)))
		dst = append(dst, ts...)
	}
	return dst
}

// connection is a client's connection, which it keeps between pushes.
type connection struct {
	conn net.Conn
	in   *bufio.Reader
	// keepAliveAnnounced is whether the last response said how long the server keeps an idle connection.
	keepAliveAnnounced bool
}

// pushError is the response to a push that was not accepted.
type pushError struct {
	status int
	text   string
}

func (e *pushError) Error() string { return fmt.Sprintf("status %d: %.300s", e.status, e.text) }

// put sends a push as Flink's reporter does: first the header, then the body.
func (c *connection) put(ctx context.Context, addr, path string, body []byte) error {
	header := fmt.Appendf(nil, "PUT %s HTTP/1.1\r\nContent-Type: text/plain; version=0.0.4; charset=utf-8\r\nUser-Agent: Java/17.0.21.1\r\nHost: %s\r\n"+
		"Accept: text/html, image/gif, image/jpeg, */*; q=0.2\r\nConnection: keep-alive\r\nContent-Length: %d\r\n\r\n", path, addr, len(body))
	return c.request(ctx, addr, header, body)
}

// request sends a request, and waits for the response until the deadline of ctx, or else for a minute. If the server has closed
// the connection, it opens a new one.
func (c *connection) request(ctx context.Context, addr string, header, body []byte) error {
	for known := c.conn != nil; ; known = false {
		err := c.send(ctx, addr, header, body)
		if err == nil || !known || errors.As(err, new(*pushError)) || errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
	}
}

func (c *connection) send(ctx context.Context, addr string, pieces ...[]byte) (err error) {
	defer func() {
		if err != nil {
			c.close()
		}
	}()
	if c.conn == nil {
		if c.conn, err = (&net.Dialer{}).DialContext(ctx, "tcp", addr); err != nil {
			return err
		}
		c.in = bufio.NewReaderSize(c.conn, 512)
	}
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(time.Minute)
	}
	if err := c.conn.SetDeadline(deadline); err != nil {
		return err
	}
	for _, p := range pieces {
		if _, err := c.conn.Write(p); err != nil {
			return err
		}
	}
	resp, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode/100 != 2 {
		err = &pushError{status: resp.StatusCode, text: string(text)}
	}
	c.keepAliveAnnounced = resp.Header.Get("Keep-Alive") != ""
	if resp.Close {
		c.close()
	}
	return err
}

func (c *connection) close() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

// compress returns the body of a remote write request.
func compress(raw []byte) []byte { return s2.EncodeSnappy(nil, raw) }
