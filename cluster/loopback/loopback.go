package loopback

import (
	"fmt"
	"net"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
)

// hosts counts the calls of Host.
var hosts atomic.Uint32

// Host returns a loopback address that no other process uses. Of one process, the first 254 differ.
func Host() string {
	pid := os.Getpid()
	host := fmt.Sprintf("127.%d.%d.%d", 1+pid/254%254, 1+pid%254, 1+hosts.Add(1)%254)
	l, err := net.Listen("tcp", host+":0")
	if err != nil {
		return "127.0.0.1" // Some systems have no other.
	}
	l.Close()
	return host
}

// Address returns an address where a server can listen, with a host of its own.
func Address() string { return At(Host()) }

// At returns another address at a host.
func At(host string) string { return net.JoinHostPort(host, Port(host)) }

// given has the addresses of ports that Port has returned, where maybe nothing listens yet.
var given sync.Map

// Port returns a port that is free at a host for TCP and UDP, and that it has not returned before. It panics if there is
// none.
func Port(host string) string {
	var err error
	for range 100 {
		var port string
		if port, err = free(host); err != nil {
			continue
		}
		if _, again := given.LoadOrStore(net.JoinHostPort(host, port), true); !again {
			return port
		}
	}
	panic(fmt.Sprintf("loopback: no port is free at %s for both TCP and UDP: %v", host, err))
}

func free(host string) (string, error) {
	// A child that is forked meanwhile would keep the port in use until it calls exec. On some other systems, package net takes
	// this lock itself, and taking it twice can deadlock.
	if runtime.GOOS == "linux" {
		// Package os forks once without the lock, to test for pidfd support. Looking up a process completes that test.
		if self, err := os.FindProcess(os.Getpid()); err == nil {
			_ = self.Release()
		}
		syscall.ForkLock.RLock()
		defer syscall.ForkLock.RUnlock()
	}
	l, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		return "", err
	}
	defer l.Close()
	u, err := net.ListenPacket("udp", l.Addr().String())
	if err != nil {
		return "", err
	}
	_, port, _ := net.SplitHostPort(l.Addr().String())
	return port, u.Close()
}
