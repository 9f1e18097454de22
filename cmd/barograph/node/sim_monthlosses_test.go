package node

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/storagetest/crashfs"
	"github.com/barograph-db/barograph/storage/wal"
)

// A dataLoss takes samples from the disk of a node while it is down.
type dataLoss struct {
	// damage gets a snapshot of the node's volume from an earlier time.
	damage func(n *simNode, snapshot *crashfs.Disk) error
	// flushes is set if the damage costs only samples that have left the WAL.
	flushes bool
	// needsWitness is set if only another node can notice the damage.
	needsWitness bool
}

// run takes the samples of an hour. Beside a dead node, the hour comes after the loss instead, because repair may not complete.
func (l dataLoss) run(m *month, extent faultExtent) {
	snapshots := m.snapshotVolumes()
	if extent == besideDead || !m.step.hour {
		m.flipCanaries()
	} else {
		time.Sleep(overAnHour)
	}
	m.backfillAtRandom()
	if l.flushes {
		m.flushAll()
	}

	// The operator goes from node to node by the startup probe alone.
	for _, n := range m.chooseSick(extent) {
		if extent == besideDead {
			m.model.beginOutage()
		}
		l.strike(m, snapshots, n)
	}

	if extent == besideDead {
		// Only after the lookback would pushed groups vanish if they were no longer repeated.
		time.Sleep(overLookback)
		m.endure(m.checkNoWrongResult)
		if m.step.hour {
			m.sending.receiver.expectLateSamples()
		}
		m.reviveDead()
		m.model.endOutage()
		return
	}
	m.checkUnharmed()
	m.awaitRest()
	if extent == onAll && !l.needsWitness {
		m.check()
		l.strikeAllAtOnce(m)
	}
}

// strike halts some nodes, damages their disks, and starts them again. It keeps querying until they pass the startup probe.
func (l dataLoss) strike(m *month, snapshots map[*simNode]*crashfs.Disk, nodes ...*simNode) {
	for _, n := range nodes {
		m.halt(n)
	}
	time.Sleep(m.between(time.Second, 5*time.Second))
	for _, n := range nodes {
		m.note("FAULT: %s loses samples", n.name)
		m.must("damage the disk of "+n.name, l.damage(n, snapshots[n]))
		m.damaged = append(m.damaged, n)
		syncAbove(m.t, n.mem, n.cfg.Storage.Path) // No later crash undoes the damage.
		m.boot(n, m.settings)
	}

	// A wrong result is most likely just after the start, before the nodes have heard from each other.
	for delay := 5 * time.Millisecond; delay < time.Second; delay *= 4 {
		time.Sleep(delay)
		m.checkNoWrongResult()
	}
	for _, n := range nodes {
		m.awaitProbe(n, startupProbe)
		m.await("the report of the loss of "+n.name, serviceTimeout, func() error {
			if !n.reportsLoss() {
				return errors.New("it has noticed nothing")
			}
			return nil
		})
	}
	m.checkNoWrongResult()
	m.abortIfWrong()
}

// strikeAllAtOnce loses the samples of a minute for good. The model demands them, or a warning, until the operator acknowledges that.
func (l dataLoss) strikeAllAtOnce(m *month) {
	m.stopOrderlyClients()
	m.checkSent()
	safeUntil := time.Now().Add(-seenAfter)
	m.flushAll()
	snapshots := m.snapshotVolumes()
	time.Sleep(time.Minute)
	if l.flushes {
		m.flushAll()
	}

	m.model.beginOutage()
	l.strike(m, snapshots, m.nodes...)
	m.awaitProblem("samples-lost")
	m.checkNoWrongResult()

	m.model.loseWritesSince(safeUntil)
	m.command("/api/v1/cluster/acknowledge-loss", "")
	m.awaitRest()
	m.endSickOutage(safeUntil)
}

func (n *simNode) reportsLoss() bool { return n.running().metric("barograph_repair_losses_total") > 0 }

// checkNoInventedLoss checks that no node has taken a crash, an upgrade or a rollback for a loss.
func (m *month) checkNoInventedLoss() {
	for _, n := range m.nodes {
		if !slices.Contains(m.damaged, n) && n.reportsLoss() {
			m.fail("%s reports a loss, but has had none", n.name)
		}
	}
}

func (m *month) snapshotVolumes() map[*simNode]*crashfs.Disk {
	snapshots := map[*simNode]*crashfs.Disk{}
	for _, n := range m.nodes {
		snapshots[n] = n.mem.CrashClone(vfs.CrashCloneCfg{})
	}
	return snapshots
}

func deleteWAL(n *simNode, _ *crashfs.Disk) error {
	return n.mem.RemoveAll(filepath.Join(n.cfg.Storage.Path, "wal"))
}

func revertVolume(n *simNode, snapshot *crashfs.Disk) error {
	n.mem = snapshot
	return nil
}

func revertStore(n *simNode, snapshot *crashfs.Disk) error {
	store := filepath.Join(n.cfg.Storage.Path, "store")
	if err := n.mem.RemoveAll(store); err != nil {
		return err
	}
	_, err := vfs.Clone(snapshot, n.mem, store, store, vfs.CloneSync)
	return err
}

// garbleFrames makes the frames of the WAL undecodable, while their records stay valid.
func garbleFrames(n *simNode, _ *crashfs.Disk) error {
	dir := filepath.Join(n.cfg.Storage.Path, "wal")
	files, err := n.mem.List(dir)
	for _, name := range files {
		if strings.HasSuffix(name, ".wal") {
			err = errors.Join(err, garbleSegment(n.mem, filepath.Join(dir, name)))
		}
	}
	return err
}

// garbleSegment overwrites the first byte of each frame. Package wal describes the offsets.
func garbleSegment(disk vfs.FS, path string) error {
	file, err := disk.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	defer file.Close()
	segment, err := io.ReadAll(file)
	if err != nil {
		return err
	}

	castagnoli := crc32.MakeTable(crc32.Castagnoli)
	_, err = wal.DumpSegment(disk, path, func(e wal.Entry) error {
		if e.Kind != storage.KindFrame && e.Kind != storage.KindChange {
			return nil
		}
		number, salt := segment[16:24], segment[24:32]
		offset := binary.LittleEndian.AppendUint64(nil, uint64(e.Offset))
		header, payload := segment[e.Offset:e.Offset+20], segment[e.Offset+20:e.Offset+e.Bytes]

		payload[0] = 0xff
		binary.LittleEndian.PutUint32(header[8:], crc32.Checksum(payload, castagnoli))
		binary.LittleEndian.PutUint32(header[16:], crc32.Checksum(slices.Concat(salt, number, offset, header[:16]), castagnoli))
		return nil
	})
	if err != nil {
		return err
	}
	_, err = file.WriteAt(segment, 0)
	return errors.Join(err, file.Sync())
}
