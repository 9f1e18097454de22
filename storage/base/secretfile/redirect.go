package secretfile

import (
	"errors"
	"net/http"
	"net/url"
	"reflect"
	"strings"

	"github.com/prometheus/common/config"
)

// HasLeftHost reports whether a request follows redirects of which any has led to another host. It must then have no credentials and
// no configured headers, even if it has returned, since that host has chosen its URL.
func HasLeftHost(req *http.Request) bool {
	for ; req.Response != nil; req = req.Response.Request {
		if !strings.EqualFold(req.URL.Hostname(), req.Response.Request.URL.Hostname()) {
			return true
		}
	}
	return false
}

var errOtherHost = errors.New("a redirect to another host is not followed, since that host would get the http_headers; configure the final URL")

// ConfineHeaders is for clients that a library builds itself, which would send http_headers to any host. If the configuration has such
// headers, it returns a copy whose clients refuse redirects to another host.
//
// Turning follow_redirects off would not do: many kinds of discovery ignore it, and it also stops redirects within a host. The only
// function of a configuration that sees a request is the one that chooses its proxy. That is called before each new connection, so
// none to the other host is ever made. The library caches it in an unexported field, which is set here.
func ConfineHeaders(c config.HTTPClientConfig) config.HTTPClientConfig {
	if c.HTTPHeaders == nil || len(c.HTTPHeaders.Headers) == 0 {
		return c
	}

	proxy := c.Proxy()
	confined := func(req *http.Request) (*url.URL, error) {
		switch {
		case HasLeftHost(req):
			return nil, errOtherHost
		case proxy == nil:
			return nil, nil
		}
		return proxy(req)
	}

	field := reflect.ValueOf(&c.ProxyConfig).Elem().FieldByName("proxyFunc")
	reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem().Set(reflect.ValueOf(confined))
	return c
}
