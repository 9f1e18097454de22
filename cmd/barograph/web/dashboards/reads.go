package dashboards

import (
	"context"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"

	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/querier/selectors"
	"github.com/barograph-db/barograph/querier/usage"
)

// reader is what one version of a dashboard reads.
type reader struct {
	usage.Reader
	of fs.FileInfo // nil if it is shipped
}

// Readers returns what each dashboard reads. It parses only those that have changed since the last call.
func (l *Library) Readers(ctx context.Context, parse func(string) (parser.Expr, error)) ([]usage.Reader, error) {
	select {
	case l.building <- struct{}{}:
		defer func() { <-l.building }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	l.last = scanFolder(l.folder(), l.last.files)
	var all []usage.Reader
	readers := map[string]reader{}
	for _, d := range l.summaries(l.last) {
		r, known := l.readers[d.UID]
		info, body := fs.FileInfo(nil), []byte(l.shipped()[d.UID].body)
		if d.Source == sourceFolder {
			info = l.last.files[d.File].info
		}
		if !known || r.of != info {
			err := ctx.Err()
			if r = (reader{usage.Reader{Name: d.Title}, info}); err == nil && info != nil {
				_, body, err = l.last.read(d.File)
			}
			if err == nil {
				r.Reads, err = selectors.DashboardReads(body, parse)
			}
			if err != nil {
				return nil, fmt.Errorf("read the dashboard %s: %s", d.File, newProblem(d.File, err).Error)
			}
		}
		readers[d.UID], all = r, append(all, r.Reader)
	}
	l.readers = readers
	for _, p := range l.last.problems {
		all = append(all, usage.Reader{Name: path.Join(filepath.Base(l.last.root), p.File), Unreadable: true})
	}
	return all, nil
}
