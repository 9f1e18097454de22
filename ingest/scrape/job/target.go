package job

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/discovery/targetgroup"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/barograph-db/barograph/storage/base/redact"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
	"github.com/barograph-db/barograph/storage/series"
)

// Labels by which discovery and relabelling override settings of a target, in addition to those in package model.
const (
	unixSocketLabel        = "__unix_socket__"
	nativeHistogramsLabel  = "__scrape_native_histograms__"
	classicHistogramsLabel = "__always_scrape_classic_histograms__"
	convertHistogramsLabel = "__convert_classic_histograms_to_nhcb__"
	zoneLabel              = "__zone__"
)

// Target is an endpoint of a job. It is immutable.
type Target struct {
	Config *Config
	// Labels are all labels after relabelling, including those that begin with __; empty for a dropped target.
	Labels labels.Labels
	// Public are the labels of its series: those that don't begin with __.
	Public labels.Labels

	// URL may have secrets. Show the result of String instead.
	URL string
	// UnixSocket is the path of a socket that is used instead of the URL's host; may be empty.
	UnixSocket        string
	Interval, Timeout time.Duration
	// NativeHistograms are stored if set, ClassicHistograms even if there are native ones of the same name, and
	// ConvertHistograms converts classic histograms to native ones.
	NativeHistograms, ClassicHistograms, ConvertHistograms bool

	// Loopback is set if the address of the target is on the local machine.
	Loopback bool
	// Own is set if each node of a cluster has its own such target: it is Loopback, and neither the file nor discovery sets
	// the label instance. The label is then the node's name, since localhost would be the same for all nodes.
	Own bool
	// Zone is the zone whose nodes should scrape the target. It is empty if any node will do.
	Zone string

	own, group model.LabelSet
	hash       uint64
}

// Targets converts discovered groups to targets. It returns the targets to scrape, in the order of the groups and without
// duplicates, those dropped by relabelling, and an *InvalidError for each invalid one.
func (c *Config) Targets(groups []*targetgroup.Group) (active, dropped []*Target, errs []error) {
	seen := map[identity]bool{}
	b := labels.NewBuilder(labels.EmptyLabels())
	for _, g := range groups {
		if g == nil {
			continue // Some discoveries send nil groups.
		}
		for i, own := range g.Targets {
			t := &Target{Config: c, own: own, group: g.Labels}
			keep, err := t.relabel(b)
			switch id := t.identity(); {
			case err != nil:
				errs = append(errs, &InvalidError{Target: t, Reason: err, number: i + 1, group: g.Source})
			case !keep:
				dropped = append(dropped, t)
			case !seen[id]:
				seen[id] = true
				active = append(active, t)
			}
		}
	}
	return active, dropped, errs
}

// InvalidError says why a discovered target can't be scraped.
type InvalidError struct {
	// Target has only its Config and its discovered labels.
	Target *Target
	Reason error

	number int // in its group, from 1
	group  string
}

func (e *InvalidError) Error() string {
	return fmt.Sprintf("target %d of group %s: %s", e.number, e.group, e.Reason)
}

func (e *InvalidError) Unwrap() error { return e.Reason }

// Summary returns the reason in one line, without secrets.
func (e *InvalidError) Summary() string {
	return e.Target.Config.Redactor().Text(strings.ReplaceAll(e.Reason.Error(), "\n", "; "))
}

// identity determines whether a target is the same after a discovery or a reload.
type identity struct {
	labels labels.Labels
	url    string
}

func (t *Target) identity() identity { return identity{t.Labels, t.URL} }

// Same reports whether two targets have the same labels, including hidden ones, and the same URL.
func (t *Target) Same(other *Target) bool {
	return t.URL == other.URL && labels.Equal(t.Labels, other.Labels)
}

// Discovered returns the labels before relabelling.
func (t *Target) Discovered() labels.Labels {
	b := labels.NewBuilder(labels.EmptyLabels())
	t.discovered(b)
	return b.Labels()
}

func (t *Target) discovered(b *labels.Builder) {
	b.Reset(labels.EmptyLabels())
	for name, value := range t.group {
		b.Set(string(name), string(value))
	}
	for name, value := range t.own {
		b.Set(string(name), string(value))
	}
	c := t.Config
	for _, l := range [...]labels.Label{
		{Name: model.JobLabel, Value: c.JobName},
		{Name: model.ScrapeIntervalLabel, Value: c.ScrapeInterval.String()},
		{Name: model.ScrapeTimeoutLabel, Value: c.ScrapeTimeout.String()},
		{Name: model.MetricsPathLabel, Value: c.MetricsPath},
		{Name: model.SchemeLabel, Value: c.Scheme},
		{Name: convertHistogramsLabel, Value: strconv.FormatBool(*c.ConvertClassicHistogramsToNHCB)},
		{Name: classicHistogramsLabel, Value: strconv.FormatBool(*c.AlwaysScrapeClassicHistograms)},
		{Name: nativeHistogramsLabel, Value: strconv.FormatBool(*c.ScrapeNativeHistograms)},
	} {
		if b.Get(l.Name) == "" {
			b.Set(l.Name, l.Value)
		}
	}
	for name, values := range c.Params {
		if name = model.ParamLabelPrefix + name; len(values) > 0 && b.Get(name) == "" {
			b.Set(name, values[0])
		}
	}
}

// relabel sets everything that depends on the target's labels. keep is false if the target is dropped.
func (t *Target) relabel(b *labels.Builder) (keep bool, err error) {
	t.discovered(b)
	if !relabel.ProcessBuilder(b, t.Config.RelabelConfigs...) {
		return false, nil
	}
	address := b.Get(model.AddressLabel)
	if address == "" {
		return true, errors.New("the target has no address")
	}
	if err := errors.Join(checkAddress(address), t.settings(b)); err != nil {
		return true, err
	}
	b.Range(func(l labels.Label) {
		if strings.HasPrefix(l.Name, model.MetaLabelPrefix) {
			b.Del(l.Name)
		}
	})
	t.Loopback = t.UnixSocket != "" || onLoopback(address)
	if b.Get(model.InstanceLabel) == "" {
		if t.Own = t.Loopback && t.Config.node != ""; t.Own {
			address = onNode(t.Config.node, address)
		}
		b.Set(model.InstanceLabel, address)
	}
	t.Labels = b.Labels()
	if err := t.Labels.Validate(func(l labels.Label) error {
		if !model.LabelValue(l.Value).IsValid() {
			return fmt.Errorf("the value %q of label %s is not valid UTF-8", t.Config.secretLabels().show(l.Name, l.Value), l.Name)
		}
		return nil
	}); err != nil {
		return true, err
	}
	t.Labels.Range(func(l labels.Label) {
		if strings.HasPrefix(l.Name, model.ReservedLabelPrefix) {
			b.Del(l.Name)
		}
	})
	t.Public = b.Labels()
	t.hash = uint64(series.FromLabels(nil, t.Public).Fingerprint())
	t.URL = t.url()
	return true, nil
}

// settings reads the settings in labels.
func (t *Target) settings(b *labels.Builder) (err error) {
	if t.Interval, err = duration(b, model.ScrapeIntervalLabel); err != nil {
		return err
	}
	if t.Timeout, err = duration(b, model.ScrapeTimeoutLabel); err != nil {
		return err
	}
	if t.Timeout > t.Interval {
		return fmt.Errorf("the timeout of %s is longer than the interval of %s", t.Timeout, t.Interval)
	}
	t.UnixSocket = b.Get(unixSocketLabel)
	t.Zone = b.Get(zoneLabel)
	for _, f := range [...]struct {
		label string
		flag  *bool
		def   *bool
	}{
		{nativeHistogramsLabel, &t.NativeHistograms, t.Config.ScrapeNativeHistograms},
		{classicHistogramsLabel, &t.ClassicHistograms, t.Config.AlwaysScrapeClassicHistograms},
		{convertHistogramsLabel, &t.ConvertHistograms, t.Config.ConvertClassicHistogramsToNHCB},
	} {
		*f.flag = *f.def
		if v := b.Get(f.label); v != "" {
			if *f.flag, err = strconv.ParseBool(v); err != nil {
				return fmt.Errorf("label %s: %q is neither true nor false", f.label, v)
			}
		}
	}
	return nil
}

func duration(b *labels.Builder, label string) (time.Duration, error) {
	d, err := yamlfile.ParseDuration(b.Get(label))
	if err != nil {
		return 0, fmt.Errorf("label %s: %w", label, err)
	}
	if d == 0 {
		return 0, fmt.Errorf("label %s must be above 0s", label)
	}
	return d, nil
}

// checkAddress rejects URLs with an explanation.
func checkAddress(address string) error {
	if strings.Contains(address, "/") {
		return fmt.Errorf("target %q is not HOST:PORT; the keys scheme and metrics_path set the rest of the URL", redact.Address(address))
	}
	return nil
}

// onLoopback reports whether an address is on the local machine.
func onLoopback(address string) bool {
	host, _ := hostPort(address)
	ip, err := netip.ParseAddr(host)
	return strings.EqualFold(host, "localhost") || err == nil && ip.Unmap().IsLoopback()
}

// onNode replaces the host of an address by the name of a node.
func onNode(node, address string) string {
	if _, port := hostPort(address); port != "" {
		return net.JoinHostPort(node, port)
	}
	return node
}

// hostPort splits an address, which may have no port.
func hostPort(address string) (host, port string) {
	if host, port, err := net.SplitHostPort(address); err == nil {
		return host, port
	}
	return strings.Trim(address, "[]"), ""
}

func (t *Target) url() string {
	params := make(url.Values, len(t.Config.Params))
	for name, values := range t.Config.Params {
		params[name] = slices.Clone(values)
	}
	t.Labels.Range(func(l labels.Label) {
		name, ok := strings.CutPrefix(l.Name, model.ParamLabelPrefix)
		switch {
		case !ok:
		case len(params[name]) > 0:
			params[name][0] = l.Value
		default:
			params[name] = []string{l.Value}
		}
	})
	u := url.URL{
		Scheme: t.Labels.Get(model.SchemeLabel), Host: t.Labels.Get(model.AddressLabel),
		Path: t.Labels.Get(model.MetricsPathLabel), RawQuery: params.Encode(),
	}
	return u.String()
}
