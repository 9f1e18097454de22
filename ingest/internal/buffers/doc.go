// Package buffers reuses the large byte slices of the write path: scraped responses, large request bodies and forwarded messages.
//
// They share one pool for each power of two. So a small message never holds a large buffer, and a scrape's buffer can carry
// its samples to another node a moment later. Buffers above MaxSize are not kept, and the garbage collector frees those that
// were not used for two of its cycles. Callers charge a buffer to their own memory limit while they hold it.
//
// All functions are safe for concurrent use.
package buffers
