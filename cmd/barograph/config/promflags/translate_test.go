package promflags

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/web/access"
)

func TestTranslate(t *testing.T) {
	const defaults = " --storage.path=data/barograph --web.listen-address=:9090"
	for name, tc := range map[string]struct{ args, serve, ignored, err string }{
		"operator": {
			args:  "--config.file=p.yml --web.enable-lifecycle --web.route-prefix=/ --storage.tsdb.retention.time=10d --storage.tsdb.path=/prometheus",
			serve: "--config.file=p.yml --web.enable-lifecycle --web.route-prefix=/ --storage.path=/prometheus/barograph --web.listen-address=:9090",
		},
		"separate values": {
			args:    "--config.file p.yml --storage.tsdb.retention.size 5GB --web.page-title Ours --storage.tsdb.no-lockfile --log.level debug",
			serve:   "--config.file p.yml --log.level debug" + defaults,
			ignored: "--web.page-title --storage.tsdb.no-lockfile",
		},
		"our flag with a prefix of theirs": {
			args: "--alertmanager.config.file=a.yml --alertmanager.timeout=1s", serve: "--alertmanager.config.file=a.yml" + defaults, ignored: "--alertmanager.timeout",
		},
		"negated": {
			args:    "--no-storage.tsdb.wal-compression --web.enable-otlp-receiver --no-web.enable-remote-write-receiver",
			serve:   defaults,
			ignored: "--no-storage.tsdb.wal-compression",
		},
		"ours win": {
			args:    "--storage.tsdb.path=/p --storage.path=/b --storage.tsdb.retention.time=1d --storage.retention=30d,5m:1y --web.listen-address=:1",
			serve:   "--storage.path=/b --storage.retention=30d,5m:1y --web.listen-address=:1",
			ignored: "--storage.tsdb.path --storage.tsdb.retention.time",
		},
		"unknown":             {args: "--wings", serve: "--wings" + defaults},
		"invalid time":        {args: "--storage.tsdb.retention.time=long", err: `--storage.tsdb.retention.time: "long" is not a duration`},
		"switch with a value": {args: "--web.enable-otlp-receiver=false", err: "takes no value"},
		"agent":               {args: "--agent", err: "no agent mode"},
		"missing value":       {args: "--storage.tsdb.path", err: "--storage.tsdb.path needs a value"},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := Translate(strings.Fields(tc.args))
			if tc.err != "" {
				require.ErrorContains(t, err, tc.err)
				return
			}
			require.NoError(t, err)
			require.Equal(t, strings.Fields(tc.serve), got.Args)
			require.Equal(t, tc.ignored, strings.Join(got.Ignored, " "))
		})
	}
}

func TestVisitors(t *testing.T) {
	for args, want := range map[string]access.Visitors{
		"":                                   {Read: true},
		"--web.enable-remote-write-receiver": {Read: true, RemoteWrite: true},
		"--no-web.enable-remote-write-receiver --web.enable-otlp-receiver": {Read: true, OTLP: true},
	} {
		got, err := Translate(strings.Fields(args))
		require.NoError(t, err)
		require.Equal(t, want, got.Visitors, args)
	}
}

func TestRecognize(t *testing.T) {
	for args, want := range map[string]bool{
		"--config.file=p.yml": true, "--log.level=debug --config.file p.yml": true,
		"": false, "--help": false, "--version": false, "serve --config.file=p.yml": false,
	} {
		require.Equal(t, want, Recognize(strings.Fields(args)), args)
	}
}
