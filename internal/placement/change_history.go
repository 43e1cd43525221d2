package placement

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"
)

const (

	// DefaultHistoryBytes is enough for a reader that pauses for some seconds while a shard takes as many writes as it
	// can. A new replica gets that much more.
	DefaultHistoryBytes = 256 << 20
	// MinHistoryBytes keeps the change log from being trimmed ahead of its readers all the time.
	MinHistoryBytes = 1 << 20

	maxArchiveBytes = 1 << 10 // for a URL
	// maxFeedStreamsBytes is enough for some streams with filters: every node holds the map in memory.
	maxFeedStreamsBytes = 4 << 10

	// MinArchiveKeep leaves time to notice a mistake.
	MinArchiveKeep = time.Hour
)

// KeptHistoryBytes returns how much of its history of changes each shard keeps for readers that fall behind, or zero if
// nothing needs the history.
func (m *Map) KeptHistoryBytes() uint64 {
	if m.Settings.Archive == "" && !m.Settings.HasFeeds() {
		return 0
	}
	return uint64(cmp.Or(m.Settings.HistoryBytes, DefaultHistoryBytes))
}

// HistoryBytesOf is KeptHistoryBytes for one shard. With shards on demand, the default grows with the shard's slots, so
// that a lone shard lets readers lag as long as the twelve of a new cluster do together.
func (m *Map) HistoryBytesOf(s *Shard) uint64 {
	if m.Settings.HistoryBytes != 0 {
		return m.KeptHistoryBytes()
	}
	return m.KeptHistoryBytes() * uint64(m.sharesOf(s))
}

// admitArchive refuses an archive URL that holds a secret.
func admitArchive(_ *Map, archive string) error { return checkArchive(archive) }

// describeRetention says what a change of archive-keep does.
func describeRetention(keep time.Duration) string {
	if keep == 0 {
		return "keep the archive indefinitely"
	}
	if keep%day == 0 {
		return fmt.Sprintf("keep the archive for %d days", keep/day)
	}
	return fmt.Sprintf("keep the archive for %v", keep)
}

func checkFeedStreams(name, streams string) error {
	if len(streams) > maxFeedStreamsBytes || !printable(strings.ReplaceAll(streams, " ", "")) {
		return fmt.Errorf("settings: %s must have at most %d ASCII characters", name, maxFeedStreamsBytes)
	}
	return nil
}

// HasFeeds reports whether the change log is needed for CDC: by the change feed, or by feed streams.
func (s *Settings) HasFeeds() bool { return s.Feed || s.FeedStreams != "" }

// secretWords are in the names of parameters that hold secrets.
var secretWords = []string{"key", "secret", "token", "pass", "credential", "sig"}

// checkArchive refuses an archive location that is no valid URL or path, or that seems to contain credentials, because
// all users can read the settings. It runs only when the setting changes, not in [Map.Validate]: a later release of Go
// may parse URLs more strictly, and must not reject a stored map.
func checkArchive(archive string) error {
	u, err := url.Parse(archive)
	if err != nil {
		return errors.New("settings: the archive's URL is invalid")
	}
	parameters, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return errors.New("settings: the query parameters of the archive's URL are invalid")
	}
	secret := u.User != nil
	for name := range parameters {
		for _, word := range secretWords {
			secret = secret || strings.Contains(strings.ToLower(name), word)
		}
	}
	if secret {
		return errors.New("settings: the archive's URL is visible to all users and must not hold a secret: put " +
			"credentials in each node's environment")
	}
	return nil
}
