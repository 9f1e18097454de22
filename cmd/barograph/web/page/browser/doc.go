// Package browser tests the web page in Debian's Chromium, with keys and clicks, on nodes that run as separate
// processes. It is a separate module, since no node needs its dependencies.
package browser
