package server

const (
	// http2Preface begins every HTTP/2 connection.
	http2Preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

	// These are from RFC 9113, sections 4.1, 6.2 and 6.10.
	frameHeaderBytes  = 9
	frameHeaders      = 0x1
	frameContinuation = 0x9
	flagEndHeaders    = 0x4
)

// frameScanner follows what a client sends, to tell HTTP/2 from HTTP/1, and the heads of HTTP/2 from everything else. The server
// has no hook for a head that is not complete. The zero value is ready for the first byte of a connection.
type frameScanner struct {
	// matched is how much of http2Preface has been seen, or -1 for HTTP/1.
	matched int
	// header is that of the current frame, of which filled bytes have arrived. Of its payload, left bytes have not.
	header       [frameHeaderBytes]byte
	filled, left int
}

// isHTTP2 reports whether the client has sent the whole preface.
func (s *frameScanner) isHTTP2() bool { return s.matched == len(http2Preface) }

// skipPreface returns what follows the preface in p, if anything does.
func (s *frameScanner) skipPreface(p []byte) []byte {
	if s.matched < 0 {
		return nil
	}
	n := min(len(p), len(http2Preface)-s.matched)
	if string(p[:n]) != http2Preface[s.matched:s.matched+n] {
		s.matched = -1
		return nil
	}
	s.matched += n
	return p[n:]
}

// scan consumes the next bytes of the frames. It reports whether a head has ended in them, and how many belong to one that has not.
func (s *frameScanner) scan(p []byte) (ended bool, unfinished int) {
	for len(p) > 0 {
		if s.filled < frameHeaderBytes {
			n := copy(s.header[s.filled:], p)
			s.filled += n
			p = p[n:]
			if s.filled < frameHeaderBytes {
				break
			}
			s.left = int(s.header[0])<<16 | int(s.header[1])<<8 | int(s.header[2])
		}

		n := min(s.left, len(p))
		s.left -= n
		p = p[n:]
		kind, flags := s.header[3], s.header[4]
		isHead := kind == frameHeaders || kind == frameContinuation
		if isHead {
			unfinished += n
		}

		if s.left == 0 {
			s.filled = 0
			if isHead && flags&flagEndHeaders != 0 {
				ended, unfinished = true, 0
			}
		}
	}
	return ended, unfinished
}
