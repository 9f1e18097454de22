package zstdpool

import (
	"sync"

	"github.com/klauspost/compress/zstd"
)

// all has a constructor for each declared encoder and decoder. Packages add them during initialization, which is sequential.
var all []func()

// Encoder returns a function that returns an encoder for EncodeAll, at the fastest level and without checksums, since all
// our formats have their own. The encoder is created on first use: that takes milliseconds on a machine with many
// processors.
func Encoder(opts ...zstd.EOption) func() *zstd.Encoder {
	return declare(func() (*zstd.Encoder, error) {
		e, err := zstd.NewWriter(nil, append([]zstd.EOption{
			zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderCRC(false), zstd.WithLowerEncoderMem(true),
		}, opts...)...)
		if err == nil {
			e.EncodeAll(nil, nil) // Creates its channels.
		}
		return e, err
	})
}

// Decoder is Encoder for DecodeAll. The decoder rejects data that decompresses to more than most bytes.
func Decoder(most uint64, opts ...zstd.DOption) func() *zstd.Decoder {
	return declare(func() (*zstd.Decoder, error) {
		return zstd.NewReader(nil, append([]zstd.DOption{zstd.WithDecoderConcurrency(0), zstd.WithDecoderMaxMemory(most)}, opts...)...)
	})
}

func declare[T any](make func() (T, error)) func() T {
	one := sync.OnceValue(func() T {
		t, err := make()
		if err != nil {
			panic(err) // The only errors are about options.
		}
		return t
	})
	all = append(all, func() { one() })
	return one
}

// Ready creates all declared encoders and decoders. If one were first used in a bubble of testing/synctest, its channels
// could not be used outside.
func Ready() {
	for _, make := range all {
		make()
	}
}
