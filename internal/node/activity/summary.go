package activity

import (
	"context"
	"math"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/keycounts"
)

const (
	// DefaultRows is the default length of a summary's lists.
	DefaultRows = 10
	// MaxRows is their maximum length.
	MaxRows = keycounts.MaxBigKeys
	// minSamples keeps keys out of the list that are in the table by chance.
	minSamples = 3
)

// Summary is the activity of the cluster. No list is nil, and all strings are safe to print on a terminal.
type Summary struct {
	WindowSeconds float64 `json:"window_seconds"`
	OpsPerSecond  float64 `json:"ops_per_second"`
	// CrossShardOpsPerSecond counts the commands that ran as part of a cross-shard transaction.
	CrossShardOpsPerSecond float64 `json:"cross_shard_ops_per_second"`
	// MissingNodes have not responded, so their clients are not included.
	MissingNodes []katakv.NodeID `json:"missing_nodes"`
	// Hidden names the lists for which the viewer has no permission.
	Hidden  []string `json:"hidden"`
	HotKeys []HotKey `json:"hot_keys"`
	BigKeys []BigKey `json:"big_keys"`
	// BigKeysAgeSeconds is -1 until the first count has finished.
	BigKeysAgeSeconds float64            `json:"big_keys_age_seconds"`
	Clients           []BusyClient       `json:"clients"`
	SlowCommands      []SlowCommand      `json:"slow_commands"`
	CrossShardScripts []CrossShardScript `json:"cross_shard_scripts"`
}

// Load is the traffic of a key or client. Share is its fraction of all commands.
type Load struct {
	OpsPerSecond   float64 `json:"ops_per_second"`
	BytesPerSecond float64 `json:"bytes_per_second"`
	Share          float64 `json:"share"`
}

// Location names a key and its shard.
type Location struct {
	Key   string         `json:"key"`
	DB    uint8          `json:"db"`
	Shard katakv.ShardID `json:"shard"`
}

// HotKey is a frequently used key. Client is the one that sends most of its commands, or any if none does.
type HotKey struct {
	Location
	Load
	WritesPerSecond float64 `json:"writes_per_second"`
	Client          *Client `json:"client,omitempty"`
}

// BigKey is a key with a large value. Length is in bytes for a string, otherwise in elements.
type BigKey struct {
	Location
	Type   string `json:"type"`
	Length int64  `json:"length"`
}

// BusyClient is a connection with its prevailing command.
type BusyClient struct {
	Client
	Load
	Command string `json:"command"`
}

// SlowCommand is an entry of a slow log.
type SlowCommand struct {
	Time         time.Time `json:"time"`
	Microseconds int64     `json:"microseconds"`
	Command      []string  `json:"command"`
	Client       *Client   `json:"client,omitempty"`
}

// CrossShardScript is a script, by SHA-1 or function name, with the declared keys of one call. UndeclaredKeys says that
// those are in one shard, and the script has used others.
type CrossShardScript struct {
	Script         string   `json:"script"`
	DB             uint8    `json:"db"`
	CallsPerSecond float64  `json:"calls_per_second"`
	Keys           []string `json:"keys"`
	UndeclaredKeys bool     `json:"undeclared_keys"`
}

// summarizer fills a summary for one viewer.
type summarizer struct {
	Summary
	hub    *Hub
	viewer Viewer
	rows   int
	all    report
	count  Count
}

// Summarize returns the cluster's hot keys, big keys, busiest clients, slow commands and cross-shard scripts, with at
// most the given number of rows in each list. It queries all nodes, and counts the big keys concurrently. A list is
// hidden unless the viewer may run the corresponding Redis command. The node must be part of a cluster.
func (h *Hub) Summarize(ctx context.Context, v Viewer, rows int) *Summary {
	s := &summarizer{hub: h, viewer: v, rows: rows, Summary: Summary{
		Hidden: []string{}, HotKeys: []HotKey{}, BigKeys: []BigKey{}, BigKeysAgeSeconds: -1, Clients: []BusyClient{},
		SlowCommands: []SlowCommand{}, CrossShardScripts: []CrossShardScript{},
	}}
	counted := make(chan Count, 1)
	go func() { counted <- h.bigKeys.get(ctx, &h.bigKeys.exact, clock.Monotonic(), false, queryTimeout) }()
	responses, missing := h.gather(ctx, Cluster, query{Kind: queryReport})
	for _, r := range responses {
		if r.Report != nil {
			s.all.append(r.Report)
		}
	}
	s.count, s.MissingNodes = <-counted, append([]katakv.NodeID{}, missing...)
	s.WindowSeconds, s.OpsPerSecond = math.Round(s.all.Window.Seconds()), perSecond(s.all.Commands)
	s.CrossShardOpsPerSecond = perSecond(s.all.CrossShard)
	for _, list := range []struct {
		name, permission string
		fill             func()
	}{
		{"hot_keys", "hotkeys|get", s.addHotKeys},
		{"big_keys", "scan", s.addBigKeys},
		{"clients", clientsPermission, s.addClients},
		{"slow_commands", "slowlog|get", s.addSlowCommands},
		{"cross_shard_scripts", "hotkeys|get", s.addScripts},
	} {
		if v.MayRun(list.permission) {
			list.fill()
		} else {
			s.Hidden = append(s.Hidden, list.name)
		}
	}
	return &s.Summary
}

const clientsPermission = "client|list"

func (r *report) append(other *report) {
	r.Window = max(r.Window, other.Window)
	r.Commands, r.CrossShard = r.Commands+other.Commands, r.CrossShard+other.CrossShard
	r.Keys, r.Clients = append(r.Keys, other.Keys...), append(r.Clients, other.Clients...)
	r.Scripts, r.Slow = append(r.Scripts, other.Scripts...), append(r.Slow, other.Slow...)
}

// addHotKeys merges all nodes' key statistics, and adds the hottest keys that the viewer may see to the summary. Keys
// with fewer than minSamples samples are left out: under load, a single chance sample has a large weight.
func (s *summarizer) addHotKeys() {
	topology := s.hub.cfg.Shards.Topology()
	for _, r := range merged(math.MaxInt, (*keyUse).merge, s.all.Keys) {
		if len(s.HotKeys) < s.rows && r.Value.Samples >= minSamples && sees(s.viewer, r.Key.Name) {
			shard, _ := topology.ShardAt(r.Key.Slot)
			s.HotKeys = append(s.HotKeys, HotKey{
				Location: Location{printable(r.Key.Name), r.Key.DB % slot.Single, shard.ID},
				Load:     s.load(r.Weight, r.Value.Bytes), WritesPerSecond: perSecond(r.Value.Writes),
				Client: s.client(r.Value.Client.Leader),
			})
		}
	}
}

// addBigKeys adds the biggest keys that the viewer may see to the summary. They come from the latest key count, which
// may be old, so its age is reported too.
func (s *summarizer) addBigKeys() {
	if s.count.known {
		s.BigKeysAgeSeconds = math.Floor((clock.Monotonic() - s.count.started).Seconds())
	}
	for _, k := range s.count.big {
		visible := s.viewer.MayUseDatabase(k.db) && sees(s.viewer, k.Name) // as by SCAN
		if len(s.BigKeys) < s.rows && visible {
			s.BigKeys = append(s.BigKeys, BigKey{Location{printable(k.Name), k.db, k.shard}, k.Type, k.Length})
		}
	}
}

func (s *summarizer) addClients() {
	for _, r := range merged(s.rows, nil, s.all.Clients) {
		s.Clients = append(s.Clients,
			BusyClient{*s.client(r.Key), s.load(r.Weight, r.Value.Bytes), r.Value.Command.Leader})
	}
}

// addSlowCommands adds the slowest commands of all nodes to the summary. The row limit applies after the permission
// check, so that commands which the viewer may not see do not use up rows.
func (s *summarizer) addSlowCommands() {
	for _, c := range slowest(math.MaxInt, s.all.Slow) {
		if len(s.SlowCommands) < s.rows && c.Subject.VisibleTo(s.viewer) {
			s.SlowCommands = append(s.SlowCommands, SlowCommand{
				c.At.UTC().Truncate(time.Millisecond), c.Duration.Microseconds(), printables(c.Args),
				s.client(c.Client),
			})
		}
	}
}

// addScripts merges all nodes' counts of cross-shard scripts, and adds the most frequent ones to the summary, each with
// the keys of an example call. A script is left out unless the viewer may see those keys. The plain port's database 0,
// internally slot.Single, is shown as 0.
func (s *summarizer) addScripts() {
	for _, r := range merged(math.MaxInt, nil, s.all.Scripts) {
		if call := r.Value; len(s.CrossShardScripts) < s.rows && call.Subject.VisibleTo(s.viewer) {
			s.CrossShardScripts = append(s.CrossShardScripts, CrossShardScript{
				Script: printable(r.Key), DB: call.DB % slot.Single, CallsPerSecond: perSecond(r.Weight),
				Keys: printables(call.Subject.Keys), UndeclaredKeys: call.Undeclared,
			})
		}
	}
}

// client returns a client for display, or nil if the viewer may not see clients.
func (s *summarizer) client(c Client) *Client {
	if !s.viewer.MayRun(clientsPermission) {
		return nil
	}
	return &Client{printable(c.Address), printable(c.Name), printable(c.User), c.Node}
}

func (s *summarizer) load(commands, bytes int64) Load {
	share := min(float64(commands)/float64(max(s.all.Commands, 1)), 1)
	return Load{perSecond(commands), math.Round(perSecond(bytes)), math.Round(share*1e4) / 1e4}
}

func perSecond(amount int64) float64 { return float64(amount) / reportUnit.Seconds() }

func printables(names []string) []string {
	out := make([]string, len(names))
	for i, name := range names {
		out[i] = printable(name)
	}
	return out
}
