package refused

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var begin = time.Unix(1_800_000_000, 0)

func (l *Clients) read(host string, after time.Duration) {
	l.Record(host+":1234", httptest.NewRequest(http.MethodGet, "/read", nil), false, begin.Add(after))
}

func (l *Clients) write(host string, after time.Duration) {
	l.Record(host+":1234", httptest.NewRequest(http.MethodPost, "/write", nil), true, begin.Add(after))
}

func (l *Clients) summary(after time.Duration) (lines []string) {
	for _, c := range l.Recent(begin.Add(after)) {
		lines = append(lines, fmt.Sprint(c.Host, " ", c.Path, " ", c.Retries()))
	}
	return lines
}

func TestWritersComeFirst(t *testing.T) {
	var l Clients
	l.read("reader", 0)
	l.write("once", time.Second)
	l.read("sender", 2*time.Second)
	l.write("sender", 3*time.Second)
	require.Equal(t, []string{"once /write false", "sender /write false", "reader /read false"}, l.summary(4*time.Second))

	retried := 3*time.Second + RetryTime
	l.write("sender", retried)
	require.Equal(t, []string{"sender /write true", "once /write false", "reader /read false"}, l.summary(retried))
	require.Equal(t, []string{"sender /write true"}, l.summary(retried+Memory))

	l.read("sender", retried+Memory)
	l.read("sender", retried+Memory+time.Second)
	require.Equal(t, []string{"sender /write false"}, l.summary(retried+Memory+time.Second), "it has stopped writing")
	require.Empty(t, l.summary(time.Hour))
}

func TestReadersDoNotCrowdOutWriters(t *testing.T) {
	var l Clients
	for i := range 10 * maxClients {
		l.read(fmt.Sprint("reader", i), 0)
	}
	l.write("sender", time.Second)

	clients := l.summary(time.Second)
	require.Len(t, clients, maxClients)
	require.Equal(t, "sender /write false", clients[0])
}
