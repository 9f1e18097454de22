package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	promconfig "github.com/prometheus/common/config"
	"github.com/prometheus/common/model"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/querier/regions"
	"github.com/barograph-db/barograph/storage/secretfile"
	"github.com/barograph-db/barograph/storage/yamlfile"
)

// defaultRegion is the name of a region without --cluster.region.
const defaultRegion = "default"

// regionConfig is an entry of barograph.regions. docs/regions.md explains it.
type regionConfig struct {
	Name       string                      `yaml:"name"`
	URLs       []string                    `yaml:"urls"`
	Copies     []string                    `yaml:"copies"`
	HTTPClient promconfig.HTTPClientConfig `yaml:",inline"`
}

// UnmarshalYAML is called by the library that reads YAML.
func (c *regionConfig) UnmarshalYAML(unmarshal func(any) error) error {
	type plain regionConfig
	*c = regionConfig{HTTPClient: promconfig.DefaultHTTPClientConfig}
	return unmarshal((*plain)(c))
}

func (c *regionConfig) validate() error {
	if c.Name == "" || c.Name == regions.All || strings.ContainsAny(c.Name, ",/ ") || !utf8.ValidString(c.Name) {
		return fmt.Errorf("name %q is not the --cluster.region of a region: it must not be empty or %q, or have commas, slashes or spaces", c.Name, regions.All)
	}
	if len(c.URLs) == 0 {
		return fmt.Errorf("region %q has no urls", c.Name)
	}
	if err := checkURLs(slices.Concat(c.URLs, c.Copies)); err != nil {
		return fmt.Errorf("region %q: %w", c.Name, err)
	}
	return c.HTTPClient.Validate()
}

// checkURLs checks the URLs of a region's nodes.
func checkURLs(urls []string) error {
	for _, text := range urls {
		u, err := url.Parse(text)
		if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" || u.RawQuery != "" || u.Fragment != "" {
			return errors.New("a URL is not like https://HOST:11013") // It may have a password.
		}
	}
	return nil
}

// regionLabel is the label that names the region of each series.
func (f *File) regionLabel() string { return cmp.Or(f.Barograph.RegionLabel, "region") }

// readRegions reads barograph.regions.
func (f *File) readRegions() error {
	b := &f.Barograph
	if label := f.regionLabel(); !model.UTF8Validation.IsValidLabelName(label) || strings.HasPrefix(label, "__") {
		return fmt.Errorf("barograph.region_label: %q is not a valid label", label)
	}
	if b.Regions.IsZero() {
		return nil
	}
	if err := b.Regions.wellFormed("barograph.regions", yaml.SequenceNode); err != nil {
		return err
	}
	n, err := yamlfile.Expand(b.Regions.node)
	if err != nil {
		return err
	}
	var errs []error
	for _, item := range n.Content {
		c := &regionConfig{}
		if err := yamlfile.Strict(item, c); err != nil {
			errs = append(errs, err)
			continue
		}
		err := c.validate()
		if err == nil && slices.ContainsFunc(f.regions, func(o *regionConfig) bool { return o.Name == c.Name }) {
			err = fmt.Errorf("region %q is given twice", c.Name)
		}
		if err != nil {
			errs = append(errs, yamlfile.At(item, "barograph.regions: %s", err))
			continue
		}
		c.HTTPClient.SetDirectory(f.dir)
		f.regions = append(f.regions, c)
	}
	return errors.Join(errs...)
}

// checkRegions returns warnings about files that the clients for regions need and that do not exist.
func (f *File) checkRegions() (warnings []string) {
	for _, c := range f.regions {
		warnings = append(warnings, missingFiles(fmt.Sprintf("region %q", c.Name), &c.HTTPClient)...)
	}
	if f.follow != nil {
		warnings = append(warnings, missingFiles("barograph.follow", &f.follow.HTTPClient)...)
	}
	return warnings
}

func missingFiles(of string, h *promconfig.HTTPClientConfig) (warnings []string) {
	files := [][2]string{
		{"tls_config.ca_file", h.TLSConfig.CAFile}, {"tls_config.cert_file", h.TLSConfig.CertFile}, {"tls_config.key_file", h.TLSConfig.KeyFile},
	}
	if a := h.BasicAuth; a != nil {
		files = append(files, [2]string{"basic_auth.username_file", a.UsernameFile}, [2]string{"basic_auth.password_file", a.PasswordFile})
	}
	if a := h.Authorization; a != nil {
		files = append(files, [2]string{"authorization.credentials_file", a.CredentialsFile})
	}
	for _, file := range files {
		if _, err := os.Stat(file[1]); file[1] != "" && err != nil {
			warnings = append(warnings, fmt.Sprintf("%s: %s: %s", of, file[0], err))
		}
	}
	return warnings
}

// openRegions answers other regions, and returns the function by which the API asks them.
func (n *Node) openRegions(s *stack) func(names string, incomplete bool) (api.Regions, error) {
	opts := regions.Options{Engine: s.engine.Apart(), Region: n.region(), Logger: n.logger, Registerer: n.registry}
	if n.role.Promoted != 0 {
		opts.Promoted = time.UnixMilli(n.role.Promoted)
	}
	if n.copies {
		opts.Until = func() time.Time { return time.UnixMilli(n.copied.Load().Mark().Until()) }
	}
	r := regions.New(opts)
	n.follow(func(f *File) { r.Set(f.regionLabel(), n.others(f)) })
	s.parts = append(s.parts, r.Run)
	s.routes = append(s.routes, route{"POST " + regions.Path, bodyDeadline(time.Duration(n.options.Web.BodyTimeout), r)})
	return func(names string, incomplete bool) (api.Regions, error) {
		q, err := r.Ask(names, incomplete)
		if q == nil {
			return nil, err
		}
		return q, nil
	}
}

// others returns the configured regions with their clients.
func (n *Node) others(f *File) []regions.Region {
	var all []regions.Region
	for _, c := range f.regions {
		all = append(all, regions.Region{Name: c.Name, URLs: c.URLs, Copies: c.Copies, Client: n.regionClient(c.HTTPClient, "barograph.regions")})
	}
	return all
}

// regionClient returns a client for another region. If the configuration is wrong, which only shows now, its requests
// fail and name the key.
func (n *Node) regionClient(c promconfig.HTTPClientConfig, key string) *http.Client {
	opts := []promconfig.HTTPClientOption{promconfig.WithHTTP2Disabled()}
	if n.cfg.network != nil {
		opts = append(opts, promconfig.WithDialContextFunc(func(ctx context.Context, _, addr string) (net.Conn, error) { return n.cfg.network.Dial(ctx, addr) }))
	}
	client, err := secretfile.NewClient(c, "region", opts...)
	if err != nil {
		return &http.Client{Transport: broken{fmt.Errorf("%w; correct %s and reload", err, key)}}
	}
	return client
}

// broken fails all requests.
type broken struct{ why error }

// RoundTrip returns the error.
func (b broken) RoundTrip(*http.Request) (*http.Response, error) { return nil, b.why }

// regional serves /region/NAMES/... as the same URL with the parameter region, for clients that can't add one. What
// changes something has no such URL.
func (n *Node) regional(w http.ResponseWriter, r *http.Request) {
	m := n.handler.Load()
	const prefix = "/region/"
	rest, ok := strings.CutPrefix(r.URL.Path, prefix)
	if !ok || len(n.file.Load().regions) == 0 {
		m.ServeHTTP(w, r)
		return
	}
	names, path, _ := strings.Cut(rest, "/")
	u := *r.URL
	u.Path = "/" + path
	if u.RawPath != "" {
		_, raw, _ := strings.Cut(strings.TrimPrefix(u.RawPath, prefix), "/")
		u.RawPath = "/" + raw
	}
	u.RawQuery = "region=" + url.QueryEscape(names) + "&" + u.RawQuery
	inner := *r
	inner.URL = &u
	if r.Method != http.MethodGet && r.Method != http.MethodHead && r.Method != http.MethodOptions {
		if _, pattern := m.Handler(&inner); posts[pattern] != reads {
			http.NotFound(w, r)
			return
		}
	}
	m.ServeHTTP(w, &inner)
}
