package main

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"runtime"
	"strings"
	"sync"
	"syscall"

	"github.com/alecthomas/kingpin/v2"
	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/prometheus/common/promslog"
	"github.com/prometheus/common/promslog/flag"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/config/promflags"
	"github.com/barograph-db/barograph/cmd/barograph/node"
	"github.com/barograph-db/barograph/cmd/barograph/process/container"
	"github.com/barograph-db/barograph/storage/base/redact"
)

// One in mutexProfileFraction waits for a lock is recorded for /debug/pprof/mutex.
const mutexProfileFraction = 1000

// serveCommand takes the retention from a command line in Prometheus' form, and logs which of its flags are ignored.
func serveCommand(app *kingpin.Application, prometheus promflags.Translation) command {
	clause := app.Command("serve", "Run a node.")
	cfg := &node.Config{}
	cfg.Register(clause)
	log := &promslog.Config{Level: promslog.NewLevel(), Format: promslog.NewFormat()}
	clause.Flag(flag.LevelFlagName, flag.LevelFlagHelp).Default("info").SetValue(log.Level)
	clause.Flag(flag.FormatFlagName, flag.FormatFlagHelp).Default("logfmt").SetValue(log.Format)
	return command{clause: clause, run: func(s cli.Streams) error {
		if err := cfg.ReadEnvironment(os.Getenv); err != nil {
			return err
		}
		log.Writer = s.Err
		cfg.Logger, cfg.LogLevel = promslog.New(log), log.Level
		cfg.Values = flagValues(clause)
		cfg.Storage.Prometheus, cfg.Web.Visitors = prometheus.Retention, prometheus.Visitors
		if ignored := prometheus.Ignored; len(ignored) > 0 {
			cfg.Logger.Warn("These flags of Prometheus have no effect", "flags", strings.Join(ignored, " "))
		}
		return serve(*cfg)
	}}
}

// flagValues returns the flags' values by name, including defaults, without secrets.
func flagValues(clause *kingpin.CmdClause) map[string]string {
	values := map[string]string{}
	for _, f := range clause.Model().Flags {
		values[f.Name] = redact.Text(f.Value.String())
	}
	return values
}

// serve runs a node until the process receives SIGTERM or SIGINT. SIGHUP reloads the configuration. A second SIGTERM or
// SIGINT ends the process at once.
func serve(cfg node.Config) error {
	// SIGHUP is handled until the process exits. One that arrives while a node starts is kept until the node can reload.
	hup := make(chan os.Signal, 1)
	signal.Notify(hup, syscall.SIGHUP)
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	context.AfterFunc(ctx, stop)

	runtime.SetMutexProfileFraction(mutexProfileFraction)

	source, err := container.LimitRuntime()
	if err != nil {
		cfg.Logger.Warn("Could not read the cgroup's memory limit", "err", err)
	}
	cfg.Logger.Info("Determined the memory budget", "bytes", int64(config.ProcessMemory()), "from", source)
	cfg.ContainerLimit = container.MemoryLimit

	for {
		if err := serveOnce(ctx, &cfg, hup); !errors.Is(err, node.ErrRestart) || ctx.Err() != nil {
			return err
		}
	}
}

// serveOnce runs a node until ctx ends, or until it has to be started again. It then prepares cfg for the next one.
func serveOnce(ctx context.Context, cfg *node.Config, hup <-chan os.Signal) error {
	n, err := node.New(*cfg)
	if err != nil {
		return err
	}
	// The port listens now. systemd must not wait for /-/ready: a node may wait for other nodes or replay its write-ahead
	// log for longer than the start timeout.
	if _, err := daemon.SdNotify(false, daemon.SdNotifyReady); err != nil {
		cfg.Logger.Warn("Could not notify systemd that the node has started", "err", err)
	}
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			select {
			case <-hup:
				_ = n.Reload() // It logs errors.
			case <-done:
				return
			}
		}
	})
	err = n.Run(ctx)
	close(done)
	wg.Wait()
	cfg.Inherit(n)
	return err
}
