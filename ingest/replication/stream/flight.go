package stream

import "sync"

// A flight has the frames of one stream that are being appended.
type flight struct {
	limit int

	mu struct {
		sync.Mutex
		over          bool // waiting was abandoned
		frames, bytes int
	}
	moved sync.Cond
}

func newFlight(limit int) *flight {
	f := &flight{limit: limit}
	f.moved.L = &f.mu
	return f
}

// minFlown is the minimum share of the limit that each frame counts for, which also limits the number of frames.
const minFlown = 64

// begin waits until there is room for a frame. A single frame always has room.
func (f *flight) begin(bytes int) (waited bool) {
	bytes += f.limit / minFlown
	f.mu.Lock()
	defer f.mu.Unlock()
	for f.mu.frames > 0 && f.mu.bytes+bytes > f.limit && !f.mu.over {
		waited = true
		f.moved.Wait()
	}
	f.mu.frames++
	f.mu.bytes += bytes
	return waited
}

// finish ends a frame that began with that many bytes.
func (f *flight) finish(bytes int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.frames--
	f.mu.bytes -= bytes + f.limit/minFlown
	f.moved.Broadcast()
}

// land waits until all frames are finished or waiting is abandoned.
func (f *flight) land() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for f.mu.frames > 0 && !f.mu.over {
		f.moved.Wait()
	}
}

// abandon ends all waiting.
func (f *flight) abandon() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.over = true
	f.moved.Broadcast()
}
