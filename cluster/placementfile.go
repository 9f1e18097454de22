package cluster

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
)

// The file has an encoded agreed, with a checksum unless it is from before 0.8.0; see docs/internals/formats/placement.md. A wrong
// epoch would overrule Raft, and other nodes would fetch it.
const (
	placementFile         = "placement"
	checkedFileVersion    = 2
	maxPlacementFileBytes = 1 + maxAgreed + crc32.Size
)

func withChecksum(encoded []byte) []byte {
	data := append([]byte{checkedFileVersion}, encoded...)
	return binary.BigEndian.AppendUint32(data, crc32.ChecksumIEEE(data))
}

func hasChecksum(data []byte) bool { return len(data) > crc32.Size && data[0] == checkedFileVersion }

// decodePlacementFile decodes a file with or without a checksum.
func decodePlacementFile(data []byte) (agreed, error) {
	if !hasChecksum(data) {
		return decodeAgreed(data)
	}

	end := len(data) - crc32.Size
	if crc32.ChecksumIEEE(data[:end]) != binary.BigEndian.Uint32(data[end:]) {
		return agreed{}, errors.New("the checksum does not match")
	}
	return decodeAgreed(data[1:end])
}
