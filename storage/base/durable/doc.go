// Package durable replaces small files atomically: after a crash there is either the old file or the new one.
package durable
