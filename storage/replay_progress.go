package storage

import "time"

// progressInterval is the time between reports of a replay's progress.
const progressInterval = time.Second

// assumedLogTimePerByte stands in for the speed of the log while the checkpoint is read, whose own speed says nothing about it.
// It is that of BenchmarkLargeNode.
const assumedLogTimePerByte = 32 * time.Nanosecond

// ReplayProgress says how far the replay at the start has come.
type ReplayProgress struct {
	// Percent of the checkpoint and the log have been read.
	Percent int
	// Remaining is an estimate, in whole seconds.
	Remaining time.Duration
}

// replayMeter estimates the progress of a replay from the sizes of its records.
type replayMeter struct {
	total, log, read int64 // bytes
	reported         time.Time

	// A checkpoint and a log are read at different rates, so the rate is that since the beginning of the current one.
	inCheckpoint bool
	began        time.Time
	readBefore   int64
}

func newReplayMeter(checkpointBytes, logBytes int64, now time.Time) *replayMeter {
	return &replayMeter{total: checkpointBytes + logBytes, log: logBytes, reported: now, inCheckpoint: true, began: now}
}

// add counts a record, and returns the progress if it is time for a report.
func (m *replayMeter) add(size int, inCheckpoint bool, now time.Time) (_ ReplayProgress, due bool) {
	if inCheckpoint != m.inCheckpoint {
		m.inCheckpoint, m.began, m.readBefore = inCheckpoint, now, m.read
		m.reported = now
	}
	m.read += int64(size)
	if now.Sub(m.reported) < progressInterval {
		return ReplayProgress{}, false
	}
	m.reported = now

	timePerByte := float64(now.Sub(m.began)) / float64(max(m.read-m.readBefore, 1))
	unmeasured := int64(0)
	if inCheckpoint {
		unmeasured = m.log
	}
	remaining := time.Duration(timePerByte*float64(m.total-m.read-unmeasured)) + time.Duration(unmeasured)*assumedLogTimePerByte
	return ReplayProgress{Percent: int(100 * m.read / m.total), Remaining: max(remaining.Round(time.Second), time.Second)}, true
}
