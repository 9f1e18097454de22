package scrape

import (
	"sync"
	"time"
)

const (
	// minSpareBytes is the length from which a response uses a spare.
	minSpareBytes = 1 << 20
	// spareTimeout is how long a spare is kept after a response has needed most of it. It exceeds the default scrape interval.
	spareTimeout = 90 * time.Second
)

// spare is one buffer that just fits the largest recent response. Large responses use it whenever it is free.
//
// The pool of buffers suits many responses at once, but not a single large one. Its buffers are up to twice as large as
// needed, and a sync.Pool hides an idle buffer from the other cores, so that one target ends up with several.
type spare struct {
	mu struct {
		sync.Mutex
		size   int    // capacity of the buffer; 0 if none is wanted
		data   []byte // empty; nil until the buffer is first borrowed
		lent   bool
		expiry *time.Timer
	}
}

// borrow returns the empty buffer, if it is free and longer than a response is expected to be. The caller must then call
// giveBack.
func (s *spare) borrow(expected int) (data []byte, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.mu.lent || s.mu.size <= expected {
		return nil, false
	}
	if s.mu.data == nil {
		s.mu.data = make([]byte, 0, s.mu.size)
	}
	s.mu.lent = true
	return s.mu.data, true
}

// giveBack ends the use of a borrowed buffer.
func (s *spare) giveBack() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.lent = false
}

// fit makes the buffer large enough for a response of this length, and reports whether that takes a new one.
func (s *spare) fit(length int) (replaced bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	// The margin is for values that get longer, and for a few more series.
	replaced = s.mu.size <= length
	if replaced {
		s.mu.size, s.mu.data = length+length/16, nil
	}

	// Much smaller responses may use the buffer, but must not keep it in memory.
	needsMost := length >= s.mu.size/4*3
	switch {
	case s.mu.expiry == nil:
		s.mu.expiry = time.AfterFunc(spareTimeout, s.drop)
	case needsMost:
		s.mu.expiry.Reset(spareTimeout)
	}
	return replaced
}

// drop leaves the buffer to the garbage collector.
func (s *spare) drop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.size, s.mu.data = 0, nil
}
