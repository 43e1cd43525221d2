package list

import (
	"strconv"

	"github.com/katakv/katakv/internal/store/collection"
)

func recordPushed(j *collection.Journal, at End, elements [][]byte) {
	if at == Left {
		j.Record("LPUSH", elements...)
	} else {
		j.Record("RPUSH", elements...)
	}
}

// recordPopped records the removal of n elements from an end of a list in the journal, as a Redis command that repeats
// the change on a copy. It uses LTRIM rather than LPOP or RPOP: its reply is short, and popping several elements would
// need Redis 6.2.
func recordPopped(j *collection.Journal, at End, n int) {
	switch {
	case j == nil:
	case at == Left:
		j.Record("LTRIM", decimal(n), decimal(-1))
	default:
		j.Record("LTRIM", decimal(0), decimal(-n-1))
	}
}

func recordReplaced(j *collection.Journal, index int, element []byte) {
	if j != nil {
		j.Record("LSET", decimal(index), element)
	}
}

func recordInserted(j *collection.Journal, side End, pivot, element []byte) {
	if side == Left {
		j.Record("LINSERT", []byte("BEFORE"), pivot, element)
	} else {
		j.Record("LINSERT", []byte("AFTER"), pivot, element)
	}
}

// recordRemoved records the removal of n equal elements in the journal, as an LREM that repeats the change on a copy of
// the list. Nothing is recorded for n = 0, because LREM would then remove all matches.
func recordRemoved(j *collection.Journal, from End, element []byte, n int) {
	switch {
	case j == nil, n == 0:
	case from == Left:
		j.Record("LREM", decimal(n), element)
	default:
		j.Record("LREM", decimal(-n), element)
	}
}

func decimal(n int) []byte { return strconv.AppendInt(nil, int64(n), 10) }
