// Package dashboards serves Grafana's dashboard files to the web UI, which interprets and draws them.
//
//	docs/grafana (embedded) ─┐
//	                         ├──> Library ──> GET /api/v1/dashboards, GET /api/v1/dashboards/{uid}
//	barograph.ui.dashboards ─┘
//
// Every request lists the folder again, so changes take effect without a reload. A file is only parsed again if it has
// changed, and only its summary stays in memory, except for the last large one that was requested. A file that cannot be
// used is reported with the cause, and does not affect the others. A dashboard in the folder replaces
// a shipped one with the same UID.
//
// A Library is safe for concurrent use. It builds one response at a time, and reserves its memory while it is sent.
package dashboards
