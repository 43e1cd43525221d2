package router

import (
	"encoding/binary"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
)

// legacyWaitID returns the request id of a forwarded blocking command below feature level 6. No other command gets one
// there: leaders of those levels may refuse a request id, except that of an operation that waits.
func legacyWaitID(self katakv.NodeID, forward uint64) *command.Idempotent {
	id := binary.BigEndian.AppendUint64([]byte("wait"), uint64(self))
	return &command.Idempotent{ID: binary.BigEndian.AppendUint64(id, forward), Retention: command.NodeRetention}
}
