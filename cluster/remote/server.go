package remote

import (
	"net/http"
	"sync"
	"time"
)

// SetStreamHeaders sets the headers of a streamed response.
func SetStreamHeaders(h http.Header) {
	h.Set("Content-Type", contentType)
	h.Set("X-Accel-Buffering", "no") // A proxy such as nginx would hold back the keep-alives.
}

// KeepAlive calls send at each interval, from another goroutine, until send fails or stop is called. stop waits for a
// running call. The error is not reported, since the handler's next write fails as well.
func KeepAlive(interval time.Duration, send func() error) (stop func()) {
	stopped := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		ticker := time.NewTicker(interval)
		defer ticker.Stop()
		for {
			select {
			case <-stopped:
				return
			case <-ticker.C:
				if send() != nil {
					return
				}
			}
		}
	})
	return func() {
		close(stopped)
		wg.Wait()
	}
}
