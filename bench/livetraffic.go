package main

import (
	"context"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
)

// The sizes of the headers of a packet, including IPv4's.
const (
	tcpHeaderBytes = 52
	udpHeaderBytes = 28
)

// socketAddrs identifies one end of a TCP connection.
type socketAddrs struct{ local, peer string }

type socket struct {
	pid       int
	sentBytes int // with headers
}

// sockets has the kernel's counters of TCP connections, which treat all databases alike.
type sockets map[socketAddrs]socket

// update reads the open connections on loopback addresses. Closed ones keep their last counters.
func (all sockets) update(ctx context.Context) error {
	list, err := exec.CommandContext(ctx, "ss", "--no-header", "--oneline", "--tcp", "--info", "--numeric", "--processes",
		"state", "established", "dst", "127.0.0.0/8").Output()
	if err != nil {
		return fmt.Errorf("list connections with ss from iproute2: %w", err)
	}
	all.parse(string(list))
	return nil
}

func (all sockets) parse(list string) {
	const localColumn, peerColumn = 2, 3
	for line := range strings.Lines(list) {
		columns := strings.Fields(line)
		pid := numberAfter(line, ",pid=")
		if len(columns) <= peerColumn || pid == 0 {
			continue
		}

		// On loopback, retransmissions only show that the machine was busy.
		payload := numberAfter(line, " bytes_sent:") - numberAfter(line, " bytes_retrans:")
		headers := tcpHeaderBytes * numberAfter(line, " segs_out:")
		all[socketAddrs{columns[localColumn], columns[peerColumn]}] = socket{pid: pid, sentBytes: payload + headers}
	}
}

// numberAfter returns 0 if the prefix is missing, since ss omits counters that are 0.
func numberAfter(line, prefix string) int {
	_, rest, _ := strings.Cut(line, prefix)
	digits := len(rest) - len(strings.TrimLeft(rest, "0123456789"))
	n, _ := strconv.Atoi(rest[:digits])
	return n
}

// zoneTraffic has the bytes that the processes of a deployment have sent to each other.
type zoneTraffic struct{ across, within float64 }

// since returns the traffic after an earlier reading. zones has the zones of the processes that count, by ID.
func (all sockets) since(before sockets, zones map[int]string) zoneTraffic {
	var t zoneTraffic
	for addrs, s := range all {
		peer := all[socketAddrs{local: addrs.peer, peer: addrs.local}]
		from, to := zones[s.pid], zones[peer.pid]
		if from == "" || to == "" {
			continue
		}

		bytes := float64(s.sentBytes - before[addrs].sentBytes)
		if from == to {
			t.within += bytes
		} else {
			t.across += bytes
		}
	}
	return t
}

// addGossip adds gossip by the increase of Barograph's own counters, because it uses UDP and short connections. A node
// gossips equally with all others.
func (t *zoneTraffic) addGossip(increase map[string]float64, zones map[int]string) {
	bytes := increase[`barograph_gossip_bytes_total{direction="sent",over="packets"}`] +
		increase[`barograph_gossip_bytes_total{direction="sent",over="streams"}`] +
		udpHeaderBytes*increase[`barograph_gossip_packets_total{direction="sent"}`]
	pairs := float64(len(zones) * (len(zones) - 1))
	for from := range zones {
		for to := range zones {
			if zones[from] != zones[to] {
				t.across += bytes / pairs
			} else if from != to {
				t.within += bytes / pairs
			}
		}
	}
}
