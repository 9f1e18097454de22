package config

import (
	"errors"
	"net/url"
	"path/filepath"
	"strings"
)

// UI is barograph.ui, the settings of the web UI. A reload changes them.
type UI struct {
	// AlertmanagerURL is where browsers reach Alertmanager, for links to new silences. All users with the role read see it.
	AlertmanagerURL string `yaml:"alertmanager_url,omitempty"`
	// Dashboards is a folder with dashboards in Grafana's format. Use File.DashboardFolder.
	Dashboards string `yaml:"dashboards,omitempty"`
}

// validate does not quote the URL, which may have a password.
func (c UI) validate() error {
	if c.AlertmanagerURL == "" {
		return nil
	}
	switch u, err := url.Parse(c.AlertmanagerURL); {
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "":
		return errors.New("barograph.ui.alertmanager_url must be an http or https URL, such as https://alertmanager.example.com")
	case u.User != nil:
		return errors.New("barograph.ui.alertmanager_url must not contain credentials, because all readers can see it")
	case strings.ContainsAny(c.AlertmanagerURL, "?#"):
		return errors.New("barograph.ui.alertmanager_url must not contain a query or a fragment")
	}
	return nil
}

// AlertmanagerURL returns barograph.ui.alertmanager_url without a trailing slash.
func (f *File) AlertmanagerURL() string {
	return strings.TrimRight(f.Barograph.UI.AlertmanagerURL, "/")
}

// DashboardFolder returns barograph.ui.dashboards, relative to the node's working directory. It is empty if there is none.
func (f *File) DashboardFolder() string {
	dir := f.Barograph.UI.Dashboards
	if dir == "" || filepath.IsAbs(dir) {
		return dir
	}
	return filepath.Join(f.own.dir, dir)
}
