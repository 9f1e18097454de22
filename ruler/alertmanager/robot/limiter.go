package robot

import (
	"maps"
	"sync"
	"time"
)

// Limiter keeps robots within the rates of their services. The zero value is ready, and safe for concurrent use.
type Limiter struct {
	mu struct {
		sync.Mutex
		sent map[string][]time.Time // by URL, in order
	}
}

// take counts a request and returns 0, or returns how long it must wait. The first rate has the longest period.
func (l *Limiter) take(url string, rates []rate, now time.Time) (wait time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.sent == nil {
		l.mu.sent = map[string][]time.Time{}
	}
	maps.DeleteFunc(l.mu.sent, func(_ string, sent []time.Time) bool { return now.Sub(sent[len(sent)-1]) > time.Hour })
	sent := l.mu.sent[url]
	for _, r := range rates {
		if len(sent) >= r.requests {
			wait = max(wait, sent[len(sent)-r.requests].Add(r.period).Sub(now))
		}
	}
	if wait == 0 {
		l.mu.sent[url] = append(sent[max(0, len(sent)-rates[0].requests+1):], now)
	}
	return wait
}

// available returns how many more requests a rate allows now.
func (l *Limiter) available(url string, r rate, now time.Time) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	left := r.requests
	for _, at := range l.mu.sent[url] {
		if now.Sub(at) < r.period {
			left--
		}
	}
	return max(left, 0)
}
