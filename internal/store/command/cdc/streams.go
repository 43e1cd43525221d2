package cdc

import (
	"errors"
	"fmt"
	"math"
	"net/url"
	"strconv"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// FeedStream is a stream to which the cluster adds an entry for each change of a key. Clients read it like any other.
type FeedStream struct {
	// Database is an internal number: see package slot.
	Database uint8
	Key      []byte
	// Query has the wanted changes, without a shard and a position.
	Query Query
	// KeepBytes is the size from which the oldest entries are removed.
	KeepBytes int64
}

const (
	// maxFeedStreams bounds the work of the nodes: each of the streams gets its own copy of the changes.
	maxFeedStreams = 16
	// defaultFeedBytes is what a shard keeps of its history, too.
	defaultFeedBytes = 256 << 20
	// minFeedBytes keeps readers from losing entries all the time.
	minFeedBytes = 1 << 20
	// overflowedBytes stands for a size limit that does not fit into 64 bits.
	overflowedBytes = math.MaxInt64
)

// ParseFeedStreams reads the setting feed-streams: streams with spaces between, each as a name and parameters, in the
// form of a URL:
//
//	changes orders?prefix=order:&type=hash&keep=1GiB
//
// All streams lie in a database, which has an internal number.
func ParseFeedStreams(text string, database uint8) ([]FeedStream, error) {
	streams, err := StoredFeedStreams(text, database)
	for i := range streams {
		if streams[i].KeepBytes == overflowedBytes {
			return nil, fmt.Errorf(`parameter "keep" of the stream %q: use a size between 1MiB and 8EiB`,
				streams[i].Key)
		}
	}
	return streams, err
}

// StoredFeedStreams is ParseFeedStreams for the setting in a cluster map. Earlier releases have accepted size limits
// that overflow. Such a stream has no limit.
func StoredFeedStreams(text string, database uint8) ([]FeedStream, error) {
	var streams []FeedStream
	for definition := range strings.FieldsSeq(text) {
		s, err := parseFeedStream(definition)
		if err != nil {
			return nil, err
		}
		s.Database = database
		if FeedStreamOf(streams, database, s.Key) != nil {
			return nil, fmt.Errorf("the stream %q is defined twice: remove one definition", s.Key)
		}
		streams = append(streams, s)
	}
	if len(streams) > maxFeedStreams {
		return nil, fmt.Errorf("%d streams are too many: define at most %d", len(streams), maxFeedStreams)
	}
	return streams, nil
}

// parseFeedStream parses one CDC stream of the setting feed-streams, such as "orders?prefix=order:&keep=1GiB". The name
// is the stream's key, "keep" is its size limit, and the other parameters select the changes.
func parseFeedStream(text string) (FeedStream, error) {
	name, rest, _ := strings.Cut(text, "?")
	key, err := url.PathUnescape(name)
	if err != nil || key == "" || len(key) > katakv.MaxKeyBytes {
		return FeedStream{}, fmt.Errorf("%.80q must begin with a valid stream name", text)
	}
	s := FeedStream{Key: []byte(key), Query: Query{Database: AllDatabases}, KeepBytes: defaultFeedBytes}
	parameters, err := url.ParseQuery(rest)
	if err != nil {
		return FeedStream{}, fmt.Errorf("the parameters of the stream %q are not percent-encoded", key)
	}
	for name, values := range parameters {
		known, wrong := s.Query.Set(name, values[0])
		switch {
		case len(values) > 1:
			wrong = "give it once"
		case name == "keep":
			if s.KeepBytes, err = parseKeep(values[0]); err != nil {
				wrong = err.Error()
			}
		case !known:
			wrong = "unknown parameter: use one of prefix, database, type, values, applied and keep"
		}
		if wrong != "" {
			return FeedStream{}, fmt.Errorf("parameter %.40q of the stream %q: %s", name, key, wrong)
		}
	}
	return s, nil
}

// parseKeep parses the size limit of a CDC stream, such as 512MiB, into bytes. It rejects sizes below minFeedBytes,
// with which readers would constantly lose entries.
func parseKeep(text string) (int64, error) {
	number, unit := text, int64(1)
	for i, suffix := range [...]string{"KiB", "MiB", "GiB", "TiB"} {
		if n, found := strings.CutSuffix(text, suffix); found {
			number, unit = n, 1<<(10*(i+1))
		}
	}
	n, err := strconv.ParseInt(number, 10, 32)
	if err == nil && max(n, -n) > math.MaxInt64/unit {
		return overflowedBytes, nil
	}
	if err != nil || n*unit < minFeedBytes {
		return 0, errors.New("use a size of 1MiB or more, such as 512MiB")
	}
	return n * unit, nil
}

// Set applies one URL parameter, such as prefix=order:, to the CDC query. These parameters are common to the HTTP
// change feed and to CDC streams; known is false for any other name. wrong tells the user what is wrong with the value,
// or is empty.
func (q *Query) Set(name, value string) (known bool, wrong string) {
	switch name {
	case "prefix":
		if q.Prefix = []byte(value); len(value) > katakv.MaxKeyBytes {
			wrong = "it is longer than any key"
		}
	case "database":
		n, err := strconv.ParseUint(value, 10, 8)
		if q.Database = uint8(n); err != nil || n >= slot.Single {
			wrong = "use a database from 0 to 15"
		}
	case "type":
		if q.Type = command.TypeNamed(value); q.Type == command.TypeNone {
			var names []string
			for d := range command.DataTypes {
				names = append(names, d.Name)
			}
			wrong = "use one of the types " + strings.Join(names[:len(names)-1], ", ") + " and " + names[len(names)-1]
		}
	case "values":
		if q.Values = value == "true"; !q.Values && value != "false" {
			wrong = "it is neither true nor false"
		}
	case "applied":
		if q.Applied = value == "true"; !q.Applied && value != "false" {
			wrong = "it is neither true nor false"
		}
	default:
		return false, ""
	}
	return true, wrong
}

// FeedStreamOf returns the stream with a key, or nil.
func FeedStreamOf(streams []FeedStream, database uint8, key []byte) *FeedStream {
	for i := range streams {
		if s := &streams[i]; s.Database == database && string(s.Key) == string(key) {
			return s
		}
	}
	return nil
}

// CheckFeedWrite returns an error if the operation would modify a CDC stream, which only the cluster may write. The
// commands of consumer groups, such as XACK, are allowed. Scripts and transactions pass: their commands must be checked
// one by one. database is a parameter because those commands do not name theirs.
func CheckFeedWrite(op *command.Operation, database uint8, streams []FeedStream) *katakv.Error {
	if len(streams) == 0 || !op.Writes() || op.MayHaveScripts() || op.Spec.Flags.Has(command.SpecConsumes) {
		return nil
	}
	if op.Spec.DeletedRange != nil {
		bounds := op.Spec.DeletedRange(op.Args).Bounds()
		for i := range streams {
			if s := &streams[i]; s.Database == database && bounds.Contains(s.Key) {
				return s.writeRefusal()
			}
		}
		return nil
	}
	// The ACL permissions distinguish the keys that a command writes from those that it only reads, such as COPY's
	// source.
	needs, others := op.Spec.KeyNeeds(op.Args)
	for i := range op.NumKeys() {
		if s := FeedStreamOf(streams, database, op.Key(i)); s != nil && needs&command.NeedsWrite != 0 {
			return s.writeRefusal()
		}
		needs = others
	}
	return nil
}

func (s *FeedStream) writeRefusal() *katakv.Error {
	return katakv.Errorf(katakv.CodeNoPermission, "'%s' is a stream of the cluster's changes, which "+
		"clients only read: see the setting feed-streams", syntax.Printable(s.Key))
}
