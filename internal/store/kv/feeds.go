package kv

import (
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command/cdc"
)

// FeedDatabase returns the internal number of the database with the streams that the cluster fills: the one that
// clients of the plain port get as database 0.
func FeedDatabase(m *placement.Map) uint8 {
	if m.Settings.PlainDatabase0 == placement.DatabaseSingle {
		return slot.Single
	}
	return 0
}

// FeedStreams returns the streams that the cluster fills with changes.
func FeedStreams(m *placement.Map) []cdc.FeedStream {
	if m.FeatureLevel < feature.Level9 {
		return nil
	}
	// The node that was asked for the setting has checked it. A later release may have allowed more.
	streams, _ := cdc.ParseFeedStreams(m.Settings.FeedStreams, FeedDatabase(m))
	return streams
}
