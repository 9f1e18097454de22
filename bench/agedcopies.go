package main

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"time"
)

const copyTableHeader = "| | Sent, × stored | Read from files, × stored | Parts received | Disk after merging, × stored " +
	"| Sender: CPU s | Peak MiB | Receiver: CPU s | Peak MiB | Merging: CPU s |\n" +
	"|---|---:|---:|---:|---:|---:|---:|---:|---:|---:|\n"

// copyCost is what a copy of an aged store has taken. Figures that do not apply are NaN.
type copyCost struct {
	name             string
	sent, disk       float64 // bytes
	parts            float64
	sender, receiver usage
	mergeSeconds     float64
}

func newCopyCost(name string, sent float64) copyCost {
	return copyCost{name: name, sent: sent, disk: math.NaN(), parts: math.NaN(), mergeSeconds: math.NaN()}
}

func (a *agedNodes) print(c copyCost) {
	cells := func(u usage) string {
		if u == (usage{}) {
			return "- | -"
		}
		return fmt.Sprintf("%s | %d", figure(u.cpu.Seconds()), u.peakRSS>>20)
	}
	read, parts := "-", "-"
	if c.sender.read > 0 {
		read = figure(float64(c.sender.read) / a.bytes)
	}
	if !math.IsNaN(c.parts) {
		parts = fmt.Sprint(c.parts)
	}
	fmt.Fprintf(a.out, "| %s | %s | %s | %s | %s | %s | %s | %s |\n",
		c.name, figure(c.sent/a.bytes), read, parts, figure(c.disk/a.bytes), cells(c.sender), cells(c.receiver), figure(c.mergeSeconds))
}

// finishCopy adds the figures of a node that has received the whole store, prints them, and verifies its samples.
func (a *agedNodes) finishCopy(ctx context.Context, c copyCost, receiver *server) (err error) {
	c.receiver, err = receiver.usage()
	if err != nil {
		return err
	}
	before, err := receiver.metrics(ctx)
	if err != nil {
		return err
	}

	merging, err := receiver.cpuOf(func() error { return receiver.mergeParts(ctx) })
	if err != nil {
		return err
	}
	after, err := receiver.metrics(ctx)
	if err != nil {
		return err
	}

	c.parts, c.disk, c.mergeSeconds = before["barograph_storage_parts"], after["barograph_storage_parts_bytes"], merging.Seconds()
	a.print(c)
	return a.verify(ctx, receiver, a.shards)
}

// measureMove adds a second node to a cluster, which gets a replica of every shard.
func (a *agedNodes) measureMove(ctx context.Context) error {
	source, err := a.startSource(ctx, "", a.memberFlags()...)
	if err != nil {
		return err
	}
	receiver, err := a.start(ctx, "n2", "", a.memberFlags()...)
	if err != nil {
		return err
	}
	if _, err := a.awaitShards(ctx, []*server{source, receiver}); err != nil {
		return err
	}

	m, err := receiver.metrics(ctx)
	if err != nil {
		return err
	}
	c := newCopyCost("Move", m["barograph_move_bytes_total"])
	c.sender, err = source.usage()
	if err != nil {
		return err
	}
	return a.finishCopy(ctx, c, receiver)
}

// measureRepair measures a pass over three equal replicas. Its figures are the mean of the nodes, and their highest peak.
func (a *agedNodes) measureRepair(ctx context.Context) error {
	nodes, err := a.startReplicas(ctx)
	if err != nil {
		return err
	}

	// Nodes that have forgotten their comparisons begin a pass. They start together, since none is ready without a quorum.
	for _, s := range nodes {
		s.stop()
		if err := os.WriteFile(filepath.Join(s.dir, "repair.json"), []byte(`{"version":1}`), 0o600); err != nil {
			return err
		}
	}
	for i, s := range nodes {
		nodes[i], err = launch(s.target, s.dir)
		if err != nil {
			return err
		}
		a.started = append(a.started, nodes[i])
	}

	progress("a pass of repair")
	c := newCopyCost("Repair, each replica", 0)
	for _, s := range nodes {
		if err := s.awaitReady(ctx); err != nil {
			return err
		}
		m, err := s.awaitMetrics(ctx, func(m map[string]float64) bool {
			age := m["barograph_repair_last_pass_seconds"]
			return age > 0 && !math.IsInf(age, 0)
		})
		if err != nil {
			return err
		}
		c.sent += m["barograph_repair_bytes_total"] / float64(len(nodes))
	}

	for _, s := range nodes {
		m, err := s.metrics(ctx)
		if err != nil {
			return err
		}
		progress("a replica has read %.0f rows of series", m["barograph_block_selected_rows_total"])

		u, err := s.usage()
		if err != nil {
			return err
		}
		c.sender.cpu += u.cpu / time.Duration(len(nodes))
		c.sender.read += u.read / int64(len(nodes))
		c.sender.peakRSS = max(c.sender.peakRSS, u.peakRSS)
	}
	a.print(c)
	return nil
}

func (a *agedNodes) measureStandby(ctx context.Context) error {
	return a.measureSite(ctx, secondSite{name: "New standby", backlogMetric: "barograph_follow_owed_seconds"})
}

func (a *agedNodes) measureActiveSite(ctx context.Context) error {
	return a.measureSite(ctx, secondSite{name: "New active site", backlogMetric: "barograph_site_missing_seconds", active: true})
}

// secondSite is a kind of site that copies the history of a primary.
type secondSite struct {
	name, backlogMetric string
	active              bool
}

func (a *agedNodes) measureSite(ctx context.Context, site secondSite) error {
	toPrimary, toSecond := newMeteredProxy(), newMeteredProxy()
	defer toPrimary.Close()
	defer toSecond.Close()

	primarySection, mode := "", ""
	if site.active {
		mode = ", mode: active"
		primarySection = fmt.Sprintf("follow: {urls: [%q], mode: active, start_as: primary}", toSecond.URL)
	}
	source, err := a.startSource(ctx, primarySection, a.memberFlags()...)
	if err != nil {
		return err
	}
	if err := a.activate(ctx, source); err != nil {
		return err
	}
	toPrimary.to.Store(source)

	receiver, err := a.start(ctx, "second", fmt.Sprintf("follow: {urls: [%q], rate: 64MiB%s}", toPrimary.URL, mode))
	if err != nil {
		return err
	}
	toSecond.to.Store(receiver)

	// The backlog is also empty before the copy begins.
	_, err = receiver.awaitMetrics(ctx, func(m map[string]float64) bool {
		return m["barograph_storage_parts"] > 0 && m[site.backlogMetric] == 0
	})
	if err != nil {
		return fmt.Errorf("unfinished after %s times the stored bytes: %w", figure(float64(toPrimary.bytes.Load())/a.bytes), err)
	}

	c := newCopyCost(site.name, float64(toPrimary.bytes.Load()))
	c.sender, err = source.usage()
	if err != nil {
		return err
	}
	return a.finishCopy(ctx, c, receiver)
}

// activate gives a node as many active series as it would have had, since it sizes its reads by their number.
func (a *agedNodes) activate(ctx context.Context, s *server) error {
	lastDay := a.history
	lastDay.Days = 1

	var body []byte
	for i := range lastDay.Series() {
		body = fmt.Appendf(body, "active{series=\"%d\"} 1\n", i)
	}
	_, err := s.postBody(ctx, "/api/v1/import/prometheus", body)
	return err
}

// backUpStore makes the first backup of the store, and returns its URL.
func (a *agedNodes) backUpStore(ctx context.Context) (url string, c copyCost, _ error) {
	url = "file://" + filepath.Join(a.scratch, "bucket")
	source, err := a.startSource(ctx, fmt.Sprintf("backup: {url: %q}", url), a.memberFlags()...)
	if err != nil {
		return "", c, err
	}
	defer source.stop()

	m, err := source.awaitMetrics(ctx, func(m map[string]float64) bool { return m["barograph_backup_last_complete_timestamp_seconds"] > 0 })
	if err != nil {
		return "", c, err
	}
	c = newCopyCost("First backup", m["barograph_backup_uploaded_bytes_total"])
	c.sender, err = source.usage()
	return url, c, err
}

func (a *agedNodes) measureBackup(ctx context.Context) error {
	_, c, err := a.backUpStore(ctx)
	if err == nil {
		a.print(c)
	}
	return err
}

// measureRestore counts the command as the sender.
func (a *agedNodes) measureRestore(ctx context.Context) error {
	url, _, err := a.backUpStore(ctx)
	if err != nil {
		return err
	}
	receiver, err := a.start(ctx, "restored", "")
	if err != nil {
		return err
	}
	link := newMeteredProxy()
	defer link.Close()
	link.to.Store(receiver)

	command, err := runCommand(ctx, a.target.binary, []string{"restore", "--url=" + link.URL, "--from=" + url})
	if err != nil {
		return err
	}
	c := newCopyCost("Restore", float64(link.bytes.Load()))
	c.sender = command
	return a.finishCopy(ctx, c, receiver)
}

// measureExport counts the command as the receiver.
func (a *agedNodes) measureExport(ctx context.Context) error {
	source, err := a.startSource(ctx, "", a.memberFlags()...)
	if err != nil {
		return err
	}
	link := newMeteredProxy()
	defer link.Close()
	link.to.Store(source)

	blocks := filepath.Join(a.scratch, "blocks")
	command, err := runCommand(ctx, a.target.binary, []string{"export", "--url=" + link.URL, blocks})
	if err != nil {
		return err
	}
	disk, err := sizeOf(blocks)
	if err != nil {
		return err
	}

	c := newCopyCost("Export", float64(link.bytes.Load()))
	c.receiver, c.disk = command, float64(disk)
	c.sender, err = source.usage()
	if err == nil {
		a.print(c)
	}
	return err
}
