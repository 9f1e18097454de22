// Package fields decodes formats that are sequences of numbers, texts and counts, such as those in docs/internals/formats.
package fields
