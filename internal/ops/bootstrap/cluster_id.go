package bootstrap

import (
	"encoding/binary"
	"io"

	"github.com/katakv/katakv"
)

// NewClusterID draws the id of a new cluster from a source that cannot fail, such as crypto/rand.Reader.
func NewClusterID(random io.Reader) katakv.ClusterID {
	var b [8]byte
	_, _ = io.ReadFull(random, b[:])
	return katakv.ClusterID(max(binary.LittleEndian.Uint64(b[:]), 1)) // zero means no cluster
}
