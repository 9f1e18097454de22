package server

import (
	"net"

	"golang.org/x/sys/unix"
)

const maxUnsentBytes = 256 << 10

// limitUnsent lets writes follow the progress of a slow client. By default, Linux wakes a writer only when a third of a buffer of
// several megabytes has drained, so that a client that reads steadily seems to have stalled. Data in flight is not limited.
func limitUnsent(c net.Conn) {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return
	}
	if raw, err := tcp.SyscallConn(); err == nil {
		// The connection works without the option.
		_ = raw.Control(func(fd uintptr) {
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsentBytes)
		})
	}
}
