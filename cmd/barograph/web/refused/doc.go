// Package refused remembers the clients that a node has recently turned away, so that a problem can name them.
package refused
