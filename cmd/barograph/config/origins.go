package config

import (
	"fmt"
	"net/url"
	"strings"
)

// Origins is the value of a flag that lists the origins of web pages, as browsers write them.
type Origins []string

// Set adds comma-separated origins.
func (o *Origins) Set(text string) error {
	defaultPorts := map[string]string{"http": ":80", "https": ":443"}
	for _, one := range split([]string{text}) {
		u, err := url.Parse(strings.ToLower(strings.TrimSuffix(one, "/")))
		if err != nil || defaultPorts[u.Scheme] == "" || u.Host == "" || strings.Contains(u.Host, "*") || u.String() != u.Scheme+"://"+u.Host {
			return fmt.Errorf("%q is not an origin such as http://karma.example.org:8080, without a path or wildcards", one)
		}
		*o = append(*o, strings.TrimSuffix(u.String(), defaultPorts[u.Scheme]))
	}
	return nil
}

// String lists the origins.
func (o *Origins) String() string { return strings.Join(*o, ",") }

// IsCumulative lets the flag be repeated.
func (*Origins) IsCumulative() bool { return true }
