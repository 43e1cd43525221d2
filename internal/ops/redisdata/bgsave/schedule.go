package bgsave

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/katakv/katakv/internal/ops/redisdata/redisfiles"
)

const (
	// aofInterval is how often the AOF is replaced after changes. It gets no commands, so a copy of it is that old.
	aofInterval = time.Minute
	// restShare is how many times the duration of a snapshot passes before the next automatic one. Data can be far
	// larger than Redis's, so saving takes at most a tenth of the time.
	restShare = 9
	// The pause after a failure begins with Redis's, and doubles.
	minRetryPause, maxRetryPause = 5 * time.Second, time.Minute
	// maxSuspension is how long a client may suspend automatic snapshots. A script that fails in between must not end
	// them for good.
	maxSuspension = time.Hour
	// unknownChanges stands for changes that were not counted. It satisfies every save point.
	unknownChanges = math.MaxInt64
)

// Point is a save point: a snapshot is due once both so many seconds have passed and so many keys were written.
type Point struct{ Seconds, Changes int64 }

// Points are the value of the directive save.
type Points []Point

// DefaultPoints returns those of Redis.
func DefaultPoints() Points { return Points{{3600, 1}, {300, 100}, {60, 10000}} }

// ParsePoints parses pairs of seconds and changes.
func ParsePoints(text string) (points Points, err error) {
	for pair := range slices.Chunk(strings.Fields(text), 2) {
		seconds, err1 := strconv.ParseInt(pair[0], 10, 64)
		changes, err2 := strconv.ParseInt(pair[len(pair)-1], 10, 64)
		if len(pair) < 2 || err1 != nil || err2 != nil || seconds < 1 || changes < 0 {
			return nil, errors.New("it needs pairs of seconds and changes, or \"\"")
		}
		points = append(points, Point{seconds, changes})
	}
	return points, nil
}

// String is the inverse of [ParsePoints].
func (all Points) String() string {
	var words []string
	for _, p := range all {
		words = append(words, fmt.Sprint(p.Seconds, p.Changes))
	}
	return strings.Join(words, " ")
}

// Schedule decides when an automatic snapshot is due. Its times are monotonic.
type Schedule struct {
	Points     Points
	AppendOnly bool

	// saved is when the last snapshot was complete, or the node started. rdbSaved is the same for the RDB file.
	saved, rdbSaved time.Duration
	restUntil       time.Duration
	suspendedUntil  time.Duration
	retryPause      time.Duration // zero unless the last snapshot has failed
}

// Enabled reports whether there are automatic snapshots, and so one at a shutdown.
func (s *Schedule) Enabled() bool { return s.AppendOnly || len(s.Points) > 0 }

// Changes counts the key writes that Redis's files lack.
type Changes struct {
	// Latest are those since the last snapshot, and RDB those since the last one that has replaced the RDB file.
	Latest, RDB int64
}

// Due returns the files that a snapshot must replace now, if any. postponed is set if it only waits because the last
// one took long.
//
// Only the save points replace the RDB file. As in Redis, it may be the last copy of what the AOF no longer has.
func (s *Schedule) Due(now time.Duration, changes Changes) (due redisfiles.Selection, postponed bool) {
	pointReached := slices.ContainsFunc(s.Points, func(p Point) bool {
		return changes.RDB >= p.Changes && int64((now-s.rdbSaved).Seconds()) >= p.Seconds
	})
	aofIsOld := s.AppendOnly && changes.Latest > 0 && now-s.saved >= aofInterval
	switch {
	case !pointReached && !aofIsOld, now < s.suspendedUntil:
		return due, false
	case now < s.restUntil:
		return due, s.retryPause == 0
	}
	return redisfiles.Selection{RDB: pointReached, AOF: s.AppendOnly}, false
}

// Ended records a snapshot of some files that ran from began until now.
func (s *Schedule) Ended(began, now time.Duration, files redisfiles.Selection, failed bool) {
	if failed {
		s.retryPause = min(max(2*s.retryPause, minRetryPause), maxRetryPause)
	} else {
		s.saved, s.retryPause = now, 0
	}
	if !failed && files.RDB {
		s.rdbSaved = now
	}
	s.restUntil = now + max(restShare*(now-began), s.retryPause)
}
