package scrapereference

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/golang/snappy"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/node"
)

// own turns off the node's scrapes of itself.
const own = "barograph: {self_scrape: {enabled: false}}\n"

// ours is a running node.
type ours struct {
	*node.Node
	url string
}

func startNode(t *testing.T, dir, file string) *ours {
	t.Helper()
	logger := slog.New(slog.DiscardHandler)
	if testing.Verbose() {
		logger = slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	}
	n, err := node.New(node.Config{Logger: logger, Flags: config.Flags{
		ConfigFile: file,
		Storage:    config.StorageFlags{Path: filepath.Join(dir, "data")},
		Web:        config.WebFlags{ListenAddresses: []string{"127.0.0.1:0"}},
	}})
	require.NoError(t, err)
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		if err := n.Run(ctx); err != nil {
			t.Errorf("the node ended: %v", err)
		}
	})
	t.Cleanup(func() {
		http.DefaultClient.CloseIdleConnections()
		stop()
		running.Wait()
	})
	eventually(t, hang, "the node is ready", n.Ready)
	return &ours{n, "http://" + n.Addresses()[0].String()}
}

// read returns the samples of all series, stale markers too, as remote read gives them.
func (o *ours) read(t *testing.T) []sample {
	t.Helper()
	now := time.Now().UnixMilli()
	req := prompb.ReadRequest{Queries: []*prompb.Query{{
		StartTimestampMs: now - time.Hour.Milliseconds(), EndTimestampMs: now + time.Hour.Milliseconds(),
		Matchers: []*prompb.LabelMatcher{{Type: prompb.LabelMatcher_RE, Name: model.MetricNameLabel, Value: ".+"}},
	}}}
	body, err := req.Marshal()
	require.NoError(t, err)
	resp, err := http.Post(o.url+"/api/v1/read", "application/x-protobuf", bytes.NewReader(snappy.Encode(nil, body)))
	require.NoError(t, err)
	defer resp.Body.Close()
	compressed, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, resp.StatusCode, "%.300s", compressed)
	plain, err := snappy.Decode(nil, compressed)
	require.NoError(t, err)
	var answer prompb.ReadResponse
	require.NoError(t, answer.Unmarshal(plain))
	var all []sample
	for _, s := range answer.Results[0].Timeseries {
		b := labels.NewScratchBuilder(len(s.Labels))
		for _, l := range s.Labels {
			b.Add(l.Name, l.Value)
		}
		ls := b.Labels()
		for _, p := range s.Samples {
			all = append(all, sample{ls, p.Timestamp, valueOf(p.Value, nil)})
		}
		for _, h := range s.Histograms {
			all = append(all, sample{ls, h.Timestamp, valueOf(0, h.ToFloatHistogram())})
		}
	}
	return all
}

// get calls the API, and decodes the answer's data.
func (o *ours) get(t *testing.T, path string, form url.Values, to any) {
	t.Helper()
	resp, err := http.Get(o.url + path + "?" + form.Encode())
	require.NoError(t, err)
	defer resp.Body.Close()
	var answer struct {
		Status, Error string
		Data          json.RawMessage
	}
	require.NoError(t, json.NewDecoder(resp.Body).Decode(&answer))
	require.Equal(t, "success", answer.Status, answer.Error)
	require.NoError(t, json.Unmarshal(answer.Data, to))
}
