package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/store/command"
)

const (
	// sampledKeys is how many keys of each database are looked at: enough for estimates, and read within a second.
	sampledKeys = 20000
	// namedKeys bounds the keys that are named because they may not fit.
	namedKeys = 20
)

// Survey is what a source holds. Sizes are those in the source's memory.
type Survey struct {
	Server    string     `json:"server"` // such as "Redis 7.0.15"
	Databases []Database `json:"databases"`
	Bytes     int64      `json:"bytes"`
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

// Look reads what the source holds, at all masters if it is a Redis Cluster, and changes nothing. maxValueBytes is the
// cluster's limit for a value.
func Look(ctx context.Context, source Source, maxValueBytes int64) (*Survey, error) {
	servers, err := surveyed(ctx, &source)
	if err != nil {
		return nil, err
	}
	s, types := &Survey{Follows: true}, map[string]TypeShare{}
	for _, m := range servers {
		if err := s.addServer(ctx, m, types, maxValueBytes); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(s.Databases, func(a, b Database) int { return a.Number - b.Number })
	for _, t := range types {
		s.Types = append(s.Types, t)
	}
	slices.SortFunc(s.Types, func(a, b TypeShare) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), strings.Compare(a.Type, b.Type))
	})
	return s, nil
}

// surveyed returns the servers to look at: the masters of the source, or the source itself if it is a replica outside a
// cluster, which can be surveyed but not imported.
func surveyed(ctx context.Context, source *Source) ([]*master, error) {
	found, err := findMasters(ctx, source)
	if err == nil {
		return found.all, nil
	}
	if _, lasts := errors.AsType[*lastingError](err); lasts {
		m := &master{Source: *source}
		if m.readInfo(ctx) == nil && m.info["role"] == "slave" && m.info["cluster_enabled"] != "1" {
			return []*master{m}, nil
		}
	}
	return nil, err
}

// addServer adds what one server holds.
func (s *Survey) addServer(ctx context.Context, m *master, types map[string]TypeShare, maxValueBytes int64) error {
	conn, err := m.dialIn(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	if err := s.addCommands(ctx, conn.Conn); err != nil {
		return err
	}
	follows, err := knowsPSYNC(ctx, conn.Conn)
	if err != nil {
		return err
	}
	s.Server, s.Follows = cmp.Or(s.Server, m.info.name()), s.Follows && follows
	s.Bytes += cmp.Or(m.info.number("used_memory_dataset"), m.info.number("used_memory"))
	if m.info["role"] == "slave" {
		s.Obstacles = append(s.Obstacles, fmt.Sprintf("this is a replica: import from its master, %s:%s",
			m.info["master_host"], m.info["master_port"]))
	}
	for _, d := range m.info.databases() {
		if !m.takes(d.Number) {
			continue
		}
		s.addDatabase(d)
		if err := conn.choose(ctx, d.Number); err != nil {
			return err
		}
		sampled, err := sampleDatabase(ctx, conn.Conn)
		if err != nil {
			return err
		}
		s.Sampled += int64(len(sampled))
		s.add(types, d, sampled, maxValueBytes)
	}
	return nil
}

// addDatabase counts the keys that one server has in a database.
func (s *Survey) addDatabase(d Database) {
	if i := slices.IndexFunc(s.Databases, func(known Database) bool { return known.Number == d.Number }); i >= 0 {
		s.Databases[i].Keys += d.Keys
		return
	}
	s.Databases = append(s.Databases, d)
	if d.Number > lastDatabase {
		s.Obstacles = append(s.Obstacles, fmt.Sprintf("database %d: a cluster has 0 to %d; import it by itself, "+
			"as redis://HOST:PORT/%d with --database", d.Number, lastDatabase, d.Number))
	}
}

// knowsPSYNC reports whether the source has PSYNC, which clouds often leave out. Without arguments it does nothing.
func knowsPSYNC(ctx context.Context, conn *client.Conn) (bool, error) {
	_, err := conn.Do(ctx, "PSYNC")
	var refused *client.ReplyError
	if err != nil && !errors.As(err, &refused) {
		return false, err
	}
	return refused != nil && strings.Contains(refused.Text, "wrong number of arguments"), nil
}

// sample is a key that was looked at.
type sample struct {
	key, kind string
	bytes     int64 // in the source's memory
}

// sampleDatabase looks at keys of the selected database. SCAN returns keys in the order of their hashes, so the first
// ones are a fair sample.
func sampleDatabase(ctx context.Context, conn *client.Conn) ([]sample, error) {
	var samples []sample
	for cursor := "0"; ; {
		page, err := conn.Do(ctx, "SCAN", cursor, "COUNT", scanCount)
		if err != nil {
			return nil, fmt.Errorf("list keys of the source: %w", err)
		}
		if len(page.Elems) != 2 {
			return nil, fmt.Errorf("SCAN of the source answers %v", page)
		}
		keys := page.Elems[1].Elems
		for _, key := range keys {
			err := errors.Join(conn.Send("TYPE", key.Bytes), conn.Send("MEMORY", "USAGE", key.Bytes))
			if err != nil {
				return nil, err
			}
		}
		if err := conn.Flush(ctx); err != nil {
			return nil, err
		}
		for _, key := range keys {
			kind, err := conn.Receive(ctx)
			size, sizeErr := conn.Receive(ctx) // refused before Redis 4.0
			if redirected(err) != "" {
				continue // it has migrated to another master
			}
			if err == nil {
				err = conn.Err()
			}
			if err != nil {
				return nil, fmt.Errorf("look at a key of the source: %w", err)
			}
			if kind.Text() == "none" || sizeErr == nil && size.IsNull() {
				continue // it is gone
			}
			samples = append(samples, sample{key: string(key.Bytes), kind: kind.Text(), bytes: size.Int})
		}
		if cursor = page.Elems[0].Text(); cursor == "0" || len(samples) >= sampledKeys {
			return samples, nil
		}
	}
}

// hasType reports whether clusters have a type, by the name that TYPE answers.
func hasType(name string) bool {
	for _, known := range typeNames {
		if known == name {
			return true
		}
	}
	return false
}

// add estimates from samples what a database holds.
func (s *Survey) add(types map[string]TypeShare, d Database, samples []sample, maxValueBytes int64) {
	if len(samples) == 0 {
		return
	}
	each := float64(d.Keys) / float64(len(samples))
	counted := map[string]TypeShare{}
	for _, key := range samples {
		t := counted[key.kind]
		t.Keys++
		t.Bytes += key.bytes
		counted[key.kind] = t
		switch {
		case len(s.Obstacles) >= namedKeys:
		case !hasType(key.kind):
			s.Obstacles = append(s.Obstacles, fmt.Sprintf("%.60q in database %d is of type %s, "+
				"which clusters do not have", key.key, d.Number, key.kind))
		case key.kind == "string" && key.bytes > maxValueBytes:
			s.Obstacles = append(s.Obstacles, fmt.Sprintf("%.60q in database %d has about %d MiB, and the cluster's "+
				"limit is %d MiB: %s", key.key, d.Number, key.bytes>>20, maxValueBytes>>20,
				command.ValueLimitAdvice(int(key.bytes))))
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
