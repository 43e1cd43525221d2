package placement

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/katakv/katakv/internal/base/feature"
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
	if m.Settings.Archive == "" && !m.Settings.HasFeeds() || m.FeatureLevel < feature.ChangeLog {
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

// SetArchive chooses where changes and copies of all shards are archived; empty: nowhere.
type SetArchive struct {
	Archive string `json:"archive"`
}

// String says what the step does.
func (a *SetArchive) String() string {
	if a.Archive == "" {
		return "disable archiving"
	}
	return "archive all changes"
}

// apply returns the map with a new archive URL, which must hold no secret. Setting the current value again needs no
// feature level.
func (a *SetArchive) apply(m *Map) (*Map, error) {
	if err := m.RequireLevel("archives", feature.RestorePoints); err != nil && a.Archive != m.Settings.Archive {
		return nil, err
	}
	if err := checkArchive(a.Archive); err != nil {
		return nil, err
	}
	return m.withSettings(func(s *Settings) { s.Archive = a.Archive })
}

// SetArchiveKeep sets the archive's retention for point-in-time recovery; zero: unlimited.
type SetArchiveKeep struct {
	ArchiveKeep time.Duration `json:"archiveKeep"`
}

// String says what the step does.
func (k *SetArchiveKeep) String() string {
	if k.ArchiveKeep == 0 {
		return "keep the archive indefinitely"
	}
	if days := k.ArchiveKeep / (24 * time.Hour); days*24*time.Hour == k.ArchiveKeep {
		return fmt.Sprintf("keep the archive for %d days", days)
	}
	return fmt.Sprintf("keep the archive for %v", k.ArchiveKeep)
}

func (k *SetArchiveKeep) apply(m *Map) (*Map, error) {
	return m.withFeature("archives", feature.RestorePoints, func(s *Settings) { s.ArchiveKeep = k.ArchiveKeep })
}

// SetHistoryBytes sets how much of its history a shard keeps for readers that fall behind; zero means the default.
type SetHistoryBytes struct {
	HistoryBytes int64 `json:"historyBytes"`
}

// String says what the step does.
func (b *SetHistoryBytes) String() string {
	return fmt.Sprintf("keep up to %d bytes of each shard's changes", b.HistoryBytes)
}

func (b *SetHistoryBytes) apply(m *Map) (*Map, error) {
	return m.withFeature("change histories", feature.ChangeLog, func(s *Settings) { s.HistoryBytes = b.HistoryBytes })
}

// SetFeed enables or disables the change feed (CDC), which applications and standbys read.
type SetFeed struct {
	Feed bool `json:"feed"`
}

// String says what the step does.
func (f *SetFeed) String() string {
	if f.Feed {
		return "enable the change feed"
	}
	return "disable the change feed"
}

func (f *SetFeed) apply(m *Map) (*Map, error) {
	return m.withFeature("change feeds", feature.ChangeLog, func(s *Settings) { s.Feed = f.Feed })
}

// HasFeeds reports whether the change log is needed for CDC: by the change feed, or by feed streams.
func (s *Settings) HasFeeds() bool { return s.Feed || s.FeedStreams != "" }

// SetFeedStreams chooses the Redis streams to which the cluster writes changes of keys; empty: none. The proposer
// checks the text and that the keys are free.
type SetFeedStreams struct {
	FeedStreams string `json:"feedStreams"`
}

// String says what the step does.
func (f *SetFeedStreams) String() string {
	if f.FeedStreams == "" {
		return "stop writing changes to streams"
	}
	return "write changes to these streams: " + f.FeedStreams
}

func (f *SetFeedStreams) apply(m *Map) (*Map, error) {
	return m.withFeature("change feed streams", feature.ChangeLog, func(s *Settings) { s.FeedStreams = f.FeedStreams })
}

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
