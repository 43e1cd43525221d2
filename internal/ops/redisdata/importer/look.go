package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/searchindex"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/rdb"
)

const (
	// sampledKeys is how many keys of each database are looked at: enough for estimates, and read within a second.
	sampledKeys = 20000
	// namedKeys bounds the keys that are named because they may not fit.
	namedKeys = 20
)

// Survey is what a source holds. Sizes are those in the source's memory.
type Survey struct {
	Server    string            `json:"server"` // such as "Redis 7.0.15"
	Databases []remote.Database `json:"databases"`
	Bytes     int64             `json:"bytes"`
	// Types are estimates from Sampled keys, the largest first.
	Types   []TypeShare `json:"types"`
	Sampled int64       `json:"sampled"`
	// Follows says that the source knows the command with which replicas follow it.
	Follows bool `json:"follows"`
	// Obstacles say what cannot be imported, and what to do. Those about keys cover the sampled ones.
	Obstacles []string `json:"obstacles,omitempty"`
	// MissingCommands are sorted by name. CommandsUnknown is set if a server has not reported the commands in use.
	MissingCommands []MissingCommand `json:"missingCommands,omitempty"`
	CommandsUnknown bool             `json:"commandsUnknown,omitempty"`
}

// TypeShare is an estimate of the keys of one type.
type TypeShare struct {
	Type  string `json:"type"`
	Keys  int64  `json:"keys"`
	Bytes int64  `json:"bytes"`
}

// Keys returns how many keys there are to import.
func (s *Survey) Keys() int64 {
	keys := int64(0)
	for _, d := range s.Databases {
		keys += d.Keys
	}
	return keys
}

// Look surveys a source before an import (`katakv import --look`): it estimates keys and bytes by type, and lists the
// keys, search indexes and commands that KataKV does not support. It reads all masters of a Redis Cluster, and changes
// nothing. maxValueBytes is the target cluster's limit for a value.
func Look(ctx context.Context, source remote.Server, maxValueBytes int64) (*Survey, error) {
	servers, err := keycopy.Masters(ctx, &source)
	if err != nil {
		return nil, err
	}
	s, types := &Survey{Follows: true}, map[string]TypeShare{}
	for _, m := range servers {
		if err := s.addServer(ctx, m, types, maxValueBytes); err != nil {
			return nil, err
		}
	}
	indexes, err := searchindex.Read(ctx, servers[0])
	if err != nil {
		return nil, err
	}
	for _, ix := range indexes {
		if err := searchindex.Check(ix.SearchIndex); err != nil {
			s.Obstacles = append(s.Obstacles, fmt.Sprintf("%v: %v", ix, err))
		}
	}
	slices.SortFunc(s.Databases, func(a, b remote.Database) int { return a.Number - b.Number })
	s.Types = slices.SortedFunc(maps.Values(types), func(a, b TypeShare) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), strings.Compare(a.Type, b.Type))
	})
	return s, nil
}

// addServer adds one master to the survey: its memory, the unsupported commands that it has executed, whether it allows
// replication, and a sample of each selected database. Estimates by type accumulate in types.
func (s *Survey) addServer(
	ctx context.Context, m remote.Server, types map[string]TypeShare, maxValueBytes int64,
) error {
	conn, info, err := m.DialWithInfo(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	if err := s.addCommands(ctx, conn); err != nil {
		return err
	}
	follows, err := knowsPSYNC(ctx, conn)
	if err != nil {
		return err
	}
	s.Server, s.Follows = cmp.Or(s.Server, info.Name()), s.Follows && follows
	s.Bytes += cmp.Or(info.Number("used_memory_dataset"), info.Number("used_memory"))
	for _, d := range info.Databases() {
		if !m.Includes(d.Number) {
			continue
		}
		s.addDatabase(d)
		if err := conn.Select(ctx, d.Number); err != nil {
			return err
		}
		sampled, err := sampleDatabase(ctx, conn)
		if err != nil {
			return err
		}
		s.Sampled += int64(len(sampled))
		s.add(types, d, sampled, maxValueBytes)
	}
	return nil
}

// addDatabase adds one master's key count for a database to the survey. The first time that it sees a database number
// above KataKV's highest, it records an obstacle.
func (s *Survey) addDatabase(d remote.Database) {
	if i := slices.IndexFunc(s.Databases, func(e remote.Database) bool { return e.Number == d.Number }); i >= 0 {
		s.Databases[i].Keys += d.Keys
		return
	}
	s.Databases = append(s.Databases, d)
	if d.Number > remote.LastDatabase {
		s.Obstacles = append(s.Obstacles, fmt.Sprintf("database %d: a cluster has 0 to %d; import it by itself, "+
			"as redis://HOST:PORT/%d with --database", d.Number, remote.LastDatabase, d.Number))
	}
}

// knowsPSYNC reports whether the source accepts PSYNC, which managed services often disable. It sends PSYNC without
// arguments, which cannot start replication: an arity error proves that the command exists.
func knowsPSYNC(ctx context.Context, conn *remote.Conn) (bool, error) {
	_, err := conn.Do(ctx, "PSYNC")
	if refused, ok := errors.AsType[*client.ReplyError](err); ok {
		return strings.Contains(refused.Text, "wrong number of arguments"), nil // Redis has no code for this
	}
	return false, err
}

// sample is a key that the survey has inspected.
type sample struct {
	key, kind string
	bytes     int64 // in the source's memory
}

// sampleDatabase returns the type and memory usage of about the first sampledKeys keys of the selected database. SCAN
// returns keys in the order of their hashes, so the first ones are a fair sample.
func sampleDatabase(ctx context.Context, conn *remote.Conn) (samples []sample, err error) {
	err = remote.Scan(ctx, conn.Do, []any{"SCAN"}, remote.ScanCount, func(keys []string) (bool, error) {
		commands := append(remote.ForEach(keys, "TYPE"), remote.ForEach(keys, "MEMORY", "USAGE")...)
		results, err := conn.Pipeline(ctx, false, commands...)
		if err != nil {
			return false, err
		}
		for i, key := range keys {
			switch kind, size := results[i], results[len(keys)+i]; { // the size is refused before Redis 4.0
			case remote.IsRedirect(kind.Err): // it has migrated to another master
			case kind.Err != nil:
				return false, fmt.Errorf("sample the keys of the source: %w", kind.Err)
			case kind.Value.Text() == "none", size.Err == nil && size.Value.IsNull(): // it is gone
			default:
				samples = append(samples, sample{key: key, kind: kind.Value.Text(), bytes: size.Value.Int})
			}
		}
		return len(samples) < sampledKeys, nil
	})
	return samples, err
}

// add extrapolates from the sampled keys of database d to all of its keys, and adds the estimated keys and bytes of
// each type to types. It also records sampled keys that the cluster may reject, for their type or size, as obstacles,
// until there are namedKeys obstacles.
func (s *Survey) add(types map[string]TypeShare, d remote.Database, samples []sample, maxValueBytes int64) {
	if len(samples) == 0 {
		return
	}
	each := float64(d.Keys) / float64(len(samples)) // keys that one sample stands for
	counted := map[string]TypeShare{}
	for _, key := range samples {
		t := counted[key.kind]
		t.Keys++
		t.Bytes += key.bytes
		counted[key.kind] = t
		switch {
		case len(s.Obstacles) >= namedKeys:
		case command.TypeNamed(key.kind) == command.TypeNone:
			s.Obstacles = append(s.Obstacles, fmt.Sprintf("%.60q in database %d is of type %s, "+
				"which clusters do not have", key.key, d.Number, key.kind))
		case key.kind == "string" && key.bytes > maxValueBytes:
			s.Obstacles = append(s.Obstacles, fmt.Sprintf("%.60q in database %d has about %d MiB, and the cluster's "+
				"limit is %d MiB: %s", key.key, d.Number, key.bytes>>20, maxValueBytes>>20,
				command.ValueLimitAdvice(int(key.bytes))))
		case key.kind == rdb.DocumentModule && key.bytes > maxValueBytes:
			s.Obstacles = append(s.Obstacles, fmt.Sprintf("the JSON document %.60q in database %d takes %d MiB of "+
				"memory: if its text exceeds the cluster's limit of %d MiB, raise max-value-bytes",
				key.key, d.Number, key.bytes>>20, maxValueBytes>>20))
		}
	}
	for kind, t := range counted {
		sum := types[kind]
		sum.Type = kind
		sum.Keys += int64(float64(t.Keys)*each + 0.5)
		sum.Bytes += int64(float64(t.Bytes) * each)
		types[kind] = sum
	}
}
