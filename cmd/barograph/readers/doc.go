// Package readers tells the usage statistics what this node's rules, dashboards and scrape jobs read and write, and finds the rules
// whose metrics receive_relabel_configs drops.
package readers
