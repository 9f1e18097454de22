package head

import (
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"
)

// The allocator's next size class would cost 11 bytes more for each series.
func TestPageFitsItsSizeClass(t *testing.T) {
	const header = 8
	require.LessOrEqual(t, unsafe.Sizeof(page{}), uintptr(pageBytes-header))
}
