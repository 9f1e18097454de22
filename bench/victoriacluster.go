package main

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/barograph-db/barograph/cluster/loopback"
)

// The prefixes of the Prometheus API in vminsert and vmselect.
const (
	victoriaInsertPrefix = "/insert/0/prometheus"
	victoriaSelectPrefix = "/select/0/prometheus"
)

// victoriaCluster starts the programs of VictoriaMetrics' cluster version. The caller must kill it, even after an error.
type victoriaCluster struct {
	members
	programs string   // directory; empty for PATH
	flags    []string // of all programs

	insertAddrs, selectAddrs []string // of the vmstorage processes
}

// run starts processes of a program, and waits until they are ready. args gets the data directory of each.
func (v *victoriaCluster) run(ctx context.Context, program string, count int, args func(data string) []string) ([]*server, error) {
	t := target{
		name: program, binary: filepath.Join(v.programs, program), write: victoriaInsertPrefix + "/api/v1/write", ready: "/health",
		args: func(data, addr string) ([]string, error) {
			return slices.Concat(args(data), v.flags, []string{"-httpListenAddr=" + addr}), nil
		},
	}
	var started []*server
	for i := range count {
		s, err := launch(t, filepath.Join(v.dir, program+strconv.Itoa(i+1)))
		if err != nil {
			return nil, err
		}
		v.nodes = append(v.nodes, s)
		started = append(started, s)
	}

	for _, s := range started {
		if err := s.awaitReady(ctx); err != nil {
			return nil, err
		}
	}
	return started, nil
}

func (v *victoriaCluster) startStorage(ctx context.Context, flags ...string) ([]*server, error) {
	return v.run(ctx, "vmstorage", v.layout.nodes, func(data string) []string {
		insertAddr, selectAddr := loopback.Address(), loopback.Address()
		v.insertAddrs = append(v.insertAddrs, insertAddr)
		v.selectAddrs = append(v.selectAddrs, selectAddr)
		return append([]string{"-storageDataPath=" + data, "-vminsertAddr=" + insertAddr, "-vmselectAddr=" + selectAddr}, flags...)
	})
}

func (v *victoriaCluster) startInsert(ctx context.Context, count int) ([]*server, error) {
	return v.run(ctx, "vminsert", count, func(string) []string { return v.storageFlags(v.insertAddrs) })
}

func (v *victoriaCluster) startSelect(ctx context.Context, flags ...string) ([]*server, error) {
	return v.run(ctx, "vmselect", 1, func(string) []string { return append(v.storageFlags(v.selectAddrs), flags...) })
}

func (v *victoriaCluster) storageFlags(addrs []string) []string {
	return []string{"-storageNode=" + strings.Join(addrs, ","), fmt.Sprint("-replicationFactor=", v.layout.factor)}
}
