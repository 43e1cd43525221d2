package ft

import (
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search/schema"
)

// hybrid is FT.HYBRID. Its reply ends with the time that the query took, in milliseconds.
func (x execution) hybrid(ix *schema.Index) (command.Reply, error) {
	begun := clock.Monotonic()
	reply, err := x.query(ix)
	if err != nil {
		return command.Reply{}, err
	}
	milliseconds := float64(clock.Monotonic()-begun) / float64(time.Millisecond)
	reply.Array = append(reply.Array, command.StatusReply("execution_time"), command.DoubleReply(milliseconds))
	return reply, nil
}
