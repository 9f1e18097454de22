package arrival

import (
	"context"
	"encoding/json"
	"time"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/storage/base/wallclock"
)

const (
	// reportMethod asks a node for its Report.
	reportMethod  = "rules.Arrivals"
	reportTimeout = time.Second
)

// request has the time range of the requested samples: those after From, up to To.
type request struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

// Serve is ServeWithClock for the machine's clock.
func Serve(p peers.Peers, log *Log) { ServeWithClock(p, log, nil) }

// ServeWithClock registers the method with which other nodes request the report of a log.
func ServeWithClock(p peers.Peers, log *Log, clock *wallclock.Clock) {
	p.Handle(rpc.Method{Name: reportMethod, MaxMessage: 1 << 10}, rpc.Unary(func(_ context.Context, _ rpc.Identity, text []byte) ([]byte, error) {
		var r request
		if err := json.Unmarshal(text, &r); err != nil {
			return nil, &rpc.Error{Code: rpc.Invalid, Text: err.Error()}
		}
		return json.Marshal(log.Report(clock.Now().UnixMilli(), r.From, r.To))
	}))
}

// Gather returns the reports of the other living nodes about samples with timestamps in (from, to], and whether all of them have
// responded.
func Gather(ctx context.Context, p peers.Peers, from, to int64) (reports []Report, all bool) {
	text, err := json.Marshal(request{from, to})
	if err != nil || p.Placement() == nil {
		return nil, false
	}
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	responses := peers.AskAll(ctx, peers.Others(p), func(ctx context.Context, id placement.NodeID) (r Report, err error) {
		response, err := p.Call(ctx, id, reportMethod, text)
		if err == nil {
			err = json.Unmarshal(response, &r)
		}
		return r, err
	})
	for _, r := range responses {
		if r.Err == nil {
			reports = append(reports, r.Value)
		}
	}
	return reports, len(reports) == len(responses)
}
