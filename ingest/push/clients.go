package push

import (
	"context"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// KeepAlive lets push clients keep their connections. idle is the server's idle timeout.
func KeepAlive(idle time.Duration, next http.Handler) http.Handler {
	// The client should close the connection first. If the server does so while a push is on its way, the client can't tell whether it was stored.
	seconds := int((idle - idle/10).Seconds())
	keepAlive, timeout := []string{"keep-alive"}, []string{"timeout=" + strconv.Itoa(seconds)} // never written to
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// Java's client, which Flink uses, closes idle connections after 5 seconds unless the server names another timeout.
		if seconds > 0 && r.ProtoMajor == 1 && strings.EqualFold(r.Header.Get("Connection"), "keep-alive") {
			header := w.Header()
			header["Connection"], header["Keep-Alive"] = keepAlive, timeout
		}
		next.ServeHTTP(w, r)
	})
}

// Detached stores a push even if its client does not wait for the response.
func Detached(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		next.ServeHTTP(w, r.WithContext(context.WithoutCancel(r.Context())))
	})
}
