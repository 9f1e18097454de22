package problems

import (
	"context"
	"log/slog"
	"time"
)

var logLevels = map[Severity]slog.Level{Critical: slog.LevelError, Warning: slog.LevelWarn, Info: slog.LevelInfo}

// levelOf keeps planned restarts from filling the log with problems.
func levelOf(id string, severity Severity) slog.Level {
	switch {
	case id == "node-stopped":
		return slog.LevelInfo
	case severity == Info && comesOrGoes(Condition{ID: id}):
		return slog.LevelDebug
	}
	return logLevels[severity]
}

// changeLog logs the start and the end of each problem, so that the log has a history of the list. The zero value is ready for use.
type changeLog struct {
	open map[key]loggedProblem
}

type loggedProblem struct {
	severity Severity
	text     string
	started  time.Time
}

// update logs how a list differs from the previous one. It ignores changes of texts, which often contain numbers.
func (c *changeLog) update(logger *slog.Logger, list []Problem) {
	ctx := context.Background()
	open := make(map[key]loggedProblem, len(list))
	for _, p := range list {
		k := key{p.ID, p.Node, p.about}
		logged, known := c.open[k]
		if logged.severity != p.Severity {
			logged.severity, logged.text = p.Severity, p.Text
			entry := logger.With("problem", p.ID, "node", p.Node, "severity", p.Severity, "text", p.Text)
			if known {
				entry.Log(ctx, levelOf(p.ID, p.Severity), "Problem changed its severity")
			} else {
				logged.started = time.Now()
				entry.Log(ctx, levelOf(p.ID, p.Severity), "Problem started")
			}
		}
		open[k] = logged
	}

	// An end has the level of its start, so that no --log.level shows one without the other.
	for k, logged := range c.open {
		if _, stays := open[k]; !stays {
			duration := time.Since(logged.started).Round(time.Second)
			logger.Log(ctx, levelOf(k.id, logged.severity), "Problem ended", "problem", k.id, "node", k.node, "duration", duration, "was", logged.text)
		}
	}
	c.open = open
}
