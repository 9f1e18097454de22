package contention

import (
	"net/http"
	"path"
	"runtime"
	"sync"
	"time"
)

// blockRate is the time spent blocked for each sample. Every longer wait is recorded.
const blockRate = 10 * time.Microsecond

var recording struct {
	sync.Mutex
	requests          int
	idleMutexFraction int // restored after the last request
}

// Record wraps the index handler of net/http/pprof, and records waits while it serves a block or mutex profile of a time span.
func Record(profiles http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := path.Base(r.URL.Path)
		if (name == "block" || name == "mutex") && r.URL.Query().Has("seconds") {
			start()
			defer stop()
		}
		profiles(w, r)
	})
}

func start() {
	recording.Lock()
	defer recording.Unlock()

	recording.requests++
	if recording.requests == 1 {
		runtime.SetBlockProfileRate(int(blockRate))
		recording.idleMutexFraction = runtime.SetMutexProfileFraction(1)
	}
}

func stop() {
	recording.Lock()
	defer recording.Unlock()

	recording.requests--
	if recording.requests == 0 {
		runtime.SetBlockProfileRate(0)
		runtime.SetMutexProfileFraction(recording.idleMutexFraction)
	}
}
