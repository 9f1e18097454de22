package main

import (
	"fmt"

	"github.com/alecthomas/kingpin/v2"
	"github.com/alecthomas/units"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/urlsource"
)

// urlFlags are the flags of import that apply only to a running server.
type urlFlags struct {
	source       cli.Target
	match        []string
	rate         units.Base2Bytes
	keepExternal bool
	// choseExternal is set if keepExternal is not the default.
	choseExternal bool
}

func (f *urlFlags) register(clause *kingpin.CmdClause) {
	clause.Flag("match", "For a URL: import only the series that match this selector. Can be repeated.").PlaceHolder("SELECTOR").StringsVar(&f.match)
	clause.Flag("rate", "For a URL: bytes per second to read from the source, such as 10MiB. Default: no limit.").PlaceHolder("BYTES").BytesVar(&f.rate)
	clause.Flag("keep-external-labels", "For a URL: keep the external labels that Prometheus adds to its series; --no-keep-external-labels removes them. Default: keep those with which the server has these series. "+
		"For a directory, --no-keep-external-labels imports its series even if the server has them with further labels.").
		IsSetByUser(&f.choseExternal).BoolVar(&f.keepExternal)
	f.source.RegisterSource(clause)
}

// used returns the name of a flag that is set and means nothing for a directory, or "".
func (f *urlFlags) used() string {
	return firstSet([]namedFlag{
		{"match", len(f.match) > 0},
		{"rate", f.rate != 0},
		{"source.token-file", f.source.TokenFile != ""},
		{"source.tenant", f.source.Tenant != ""},
		{"source.header", len(f.source.Headers) > 0},
		{"source.http.config.file", f.source.ConfigFile != ""},
	})
}

// options validates the flags for the source at an address.
func (f *urlFlags) options(address string) (*urlsource.Options, error) {
	if f.rate < 0 {
		return nil, fmt.Errorf("--rate: %s is negative", f.rate)
	}
	selectors, err := cli.ParseSelectors(f.match)
	if err != nil {
		return nil, err
	}

	f.source.URL = address
	client, err := f.source.Client()
	if err != nil {
		return nil, err
	}
	return &urlsource.Options{
		URL: client.URL, Client: client.HTTP, Tenant: f.source.Tenant,
		Selectors: selectors, KeepExternalLabels: f.keepExternal, BytesPerSecond: int64(f.rate),
	}, nil
}
