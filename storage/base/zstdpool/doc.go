// Package zstdpool provides shared zstd encoders and decoders for in-memory data, created once per process.
package zstdpool
