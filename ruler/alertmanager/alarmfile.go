package alertmanager

import (
	"bytes"
	"cmp"
	"errors"
	"log/slog"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/ruler/alertmanager/state"
	"github.com/barograph-db/barograph/storage/base/durable"
)

// A restart is the usual cure for the cause of an alarm, so a node saves the alarms whose ends it has yet to send. The disk may be
// that very cause. It is therefore used only by a goroutine of its own, for which no alarm waits.

const (
	alarmFileVersion  = 1
	maxAlarmFileBytes = 16 << 20
	// restoredAlarmHold is how long a restarted node may take to notice that the cause of an alarm is still there. The slowest one,
	// the loss of the other site, takes two minutes.
	restoredAlarmHold = 5 * time.Minute
)

// savedAlarm is an alarm that one integration may have received, without its end.
type savedAlarm struct {
	Name        string         `json:"name"`
	ID          string         `json:"id,omitempty"`
	Node        string         `json:"node,omitempty"`
	Receiver    string         `json:"receiver"`
	Integration string         `json:"integration"`
	GroupLabels model.LabelSet `json:"groupLabels"`
	Alert       state.Alert    `json:"alert"`
}

// encodeAlarms returns the contents of the file, which are equal for equal alarms.
func encodeAlarms(alarms map[alarmKey]*alarmState) []byte {
	saved := []savedAlarm{}
	for key, alarm := range alarms {
		for _, d := range slices.Concat(alarm.ending, alarm.attempted) {
			saved = append(saved, savedAlarm{
				Name: key.name, ID: key.id, Node: key.node, Receiver: d.to.receiver, Integration: d.to.position,
				GroupLabels: d.message.groupLabels, Alert: *d.message.alerts[0],
			})
		}
	}

	slices.SortStableFunc(saved, func(a, b savedAlarm) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID), cmp.Compare(a.Node, b.Node))
	})
	return durable.EncodeChecked(alarmFileVersion, saved)
}

// restoreAlarms adds the alarms from before the start, except for those whose integration is gone.
func restoreAlarms(alarms map[alarmKey]*alarmState, saved []savedAlarm, c *Config) {
	for _, s := range saved {
		to := c.integration(address{receiver: s.Receiver, position: s.Integration})
		if to == nil {
			continue
		}

		key := alarmKey{name: s.Name, id: s.ID, node: s.Node}
		if alarms[key] == nil {
			alarms[key] = &alarmState{}
		}
		alarm := alarms[key]
		alarm.attempted = latest(c, append([]direct{c.direct(to, s.GroupLabels, &s.Alert)}, alarm.attempted...))
		if alarm.sent.IsZero() {
			alarm.heldUntil = time.Now().Add(restoredAlarmHold)
		}
	}
}

// alarmFile keeps the alarms of WatchAlarms across restarts. Only run uses the disk.
type alarmFile struct {
	fs     vfs.FS
	path   string
	logger *slog.Logger

	loaded  chan []savedAlarm      // capacity 1: what the file had at the start
	wanted  atomic.Pointer[[]byte] // what it should have; nil until the loaded alarms are restored
	changed chan struct{}          // capacity 1; closing it ends run
}

func newAlarmFile(o *Options) *alarmFile {
	return &alarmFile{fs: o.FS, path: o.AlarmFile, logger: o.Logger, loaded: make(chan []savedAlarm, 1), changed: make(chan struct{}, 1)}
}

// sync restores the alarms of the file as soon as it has been read, and from then on has the current ones saved. It never blocks.
func (f *alarmFile) sync(alarms map[alarmKey]*alarmState, c *Config) {
	before := f.wanted.Load()
	if before == nil {
		select {
		case saved := <-f.loaded:
			restoreAlarms(alarms, saved, c)
		default:
			return
		}
	}

	// A failed write makes the node check its alarms, which must not cause the next write at once.
	text := encodeAlarms(alarms)
	if before != nil && bytes.Equal(*before, text) {
		return
	}
	f.wanted.Store(&text)
	select {
	case f.changed <- struct{}{}:
	default:
	}
}

// run reads the file, and then keeps it up to date until changed is closed.
func (f *alarmFile) run() {
	saved, written, err := f.read()
	if err != nil {
		f.logger.Warn("Could not read the built-in alerts that were sent before the start; close their incidents by hand", "err", err)
	}
	f.loaded <- saved

	var retry <-chan time.Time // nil unless the last write has failed
	for running := true; running; {
		select {
		case _, running = <-f.changed:
		case <-retry:
		}
		text := f.wanted.Load()
		if text == nil || bytes.Equal(*text, written) {
			continue
		}

		// The file system may overwrite the buffer that it is given.
		err := durable.Replace(f.fs, f.path, bytes.Clone(*text))
		if err == nil {
			written, retry = *text, nil
			continue
		}
		if retry == nil {
			f.logger.Warn("Could not save the built-in alerts that were sent, so a restart would lose their ends; retrying", "err", err)
		}
		written, retry = nil, time.After(alarmCheckInterval)
	}
}

// read returns the saved alarms and their encoding. A missing file counts as an empty one, so a node without alarms writes none.
func (f *alarmFile) read() (saved []savedAlarm, text []byte, err error) {
	text, err = durable.Read(f.fs, f.path, maxAlarmFileBytes)
	if errors.Is(err, os.ErrNotExist) {
		return nil, encodeAlarms(nil), nil
	}
	if err != nil {
		return nil, nil, err
	}

	if err := durable.DecodeChecked(text, alarmFileVersion, &saved); err != nil {
		return nil, nil, err
	}
	return saved, text, nil
}
