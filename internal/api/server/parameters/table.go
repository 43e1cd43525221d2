package parameters

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/api/server/monitoring"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/node/mapchange"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/node/tracking"
	"github.com/katakv/katakv/internal/ops/redisdata/bgsave"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Config has what the parameters of a port show and change.
type Config struct {
	Context  context.Context // ends when the port stops
	Backend  Backend
	Auth     *auth.Authenticator
	Recorder *monitoring.Recorder
	LogLevel *slog.LevelVar
	SyncMode func() string // the value of appendfsync; nil: always

	Clustered                         bool
	TCPPort, Databases, MaxValueBytes int
	// MaxConnections is maxclients. The limit on open files allows up to MostConnections.
	MaxConnections  *atomic.Int64
	MostConnections int
	IdleTimeout     IdleTimeout
	OutputBuffers   OutputBuffers
	// Peers returns the other nodes that CONFIG SET also changes, through Hub. It is nil on the cluster port.
	Peers func() []katakv.NodeID
	Hub   *activity.Hub

	// The following are set only under `katakv redis-server`.

	// SharedMaxMemory makes maxmemory and its policy cover all databases.
	SharedMaxMemory bool
	ProtectedMode   *atomic.Bool
	Savers          *bgsave.Cluster
	Directives      Directives
}

// IdleTimeout is the time after which the port closes an idle connection. Zero seconds mean never.
type IdleTimeout interface {
	Seconds() int64
	SetSeconds(seconds int64)
}

// Backend is the node as CONFIG uses it.
type Backend interface {
	auth.Cluster
	Health() reactor.Health
	Tracking() *tracking.Table
	// Change changes the cluster map, and waits until reachable nodes enforce it. An error is a [*katakv.Error].
	Change(ctx context.Context, change placement.Change) error
}

// Table holds the parameters of one port.
type Table struct {
	config  Config
	all     []parameter // sorted by name
	ignored ignoredValues
}

type parameter struct {
	name string
	get  func(scope) string
	// set adds a value to a change, or returns why it is wrong. Without set, the error of CONFIG SET says howToChange.
	set         func(c *change, value string) (wrong string)
	howToChange string
	// inMap marks a value from the cluster map, which CONFIG GET refreshes first.
	inMap bool
}

// scope is what the value of a parameter may depend on.
type scope struct {
	cluster  *placement.Map // nil before the node has joined one
	database uint8          // selected by the client
}

// change collects the effects of one CONFIG SET, to apply all or none.
type change struct {
	database uint8 // selected by the client
	local    []func()
	settings []placement.Change
	users    auth.Plan
	// snapshot, unless nil, waits for the snapshot that a value needs. The values stay in effect if that fails.
	snapshot func() error
}

// New returns the parameters of a port, with their defaults.
func New(c Config) *Table {
	all := slices.Concat(c.localParameters(), c.fixedParameters(), c.clusterParameters(), c.savingParameters(),
		scriptParameters(), encodingParameters(c.Directives.Ignored))
	if mode := c.ProtectedMode; mode != nil {
		all = append(all, variable("protected-mode", mode.Load, mode.Store, yesNo, parseYesNo))
	}
	slices.SortFunc(all, func(a, b parameter) int { return strings.Compare(a.name, b.name) })
	t := &Table{config: c, all: all}
	for name, value := range c.Directives.Ignored {
		t.rememberIgnored(name, value)
	}
	if c.Peers != nil {
		activity.Handle(c.Hub, activity.QueryParameters, t.answerPeer)
	}
	return t
}

// Get answers CONFIG GET pattern [pattern ...] with each matching parameter, once. As in Redis, a parameter that is
// requested by its exact name is returned in the client's spelling. database is the client's selected database, on
// which maxmemory depends.
func (t *Table) Get(r *control.Request, database uint8) {
	type answer struct {
		name string
		*parameter
	}
	var answers []answer
	all := slices.Concat(t.all, t.ignored.parameters())
	for i := range all {
		p := &all[i]
		for _, pattern := range r.Args[2:] {
			lower := strings.ToLower(string(pattern))
			if lower == p.name {
				answers = append(answers, answer{string(pattern), p})
				break
			}
			if syntax.Matches([]byte(lower), []byte(p.name)) {
				answers = append(answers, answer{p.name, p})
				break
			}
		}
	}
	// This node's copy of the cluster map may lag behind a CONFIG SET on another node, so it is refreshed first.
	if slices.ContainsFunc(answers, func(a answer) bool { return a.inMap }) {
		mapchange.Latest(t.config.Context, t.config.Backend, t.config.Backend.Health())
		r.Topology = t.config.Backend.Topology()
	}
	r.W.MapHeader(len(answers))
	for _, a := range answers {
		r.W.Strings(a.name, a.get(scope{r.Topology.Map, database}))
	}
}

// Set answers CONFIG SET parameter value [parameter value ...]. It validates and stages all values before it applies
// any, so nothing changes if one is invalid. database is the client's selected database. by has the log attributes that
// identify the client.
func (t *Table) Set(r *control.Request, database uint8, by ...any) {
	args := r.Args[2:]
	if len(args)%2 != 0 {
		r.Fail("wrong number of arguments for 'config|set' command")
		return
	}
	c := change{database: database}
	set, local := make(map[string]bool), make(map[string]string)
	for i := 0; i < len(args); i += 2 {
		name, value := strings.ToLower(string(args[i])), string(args[i+1])
		p, wrong, localBefore := t.find(name), "", len(c.local)
		ignored := t.stageIgnored(&c, name, value)
		if p == nil && !ignored {
			r.Fail("Unknown option or number of arguments for CONFIG SET - '" + control.Printable(args[i]) + "'")
			return
		}
		switch {
		case set[name]:
			wrong = "duplicate parameter"
		case ignored:
		case p.set != nil:
			wrong = p.set(&c, value)
		case strings.EqualFold(value, p.get(scope{r.Topology.Map, database})):
		// A read-only parameter accepts its current value: many clients set what they need without reading it first.
		default:
			wrong = "can't set it here: " + p.howToChange
		}
		if wrong != "" {
			r.Fail("CONFIG SET failed (possibly related to argument '" + control.Printable(args[i]) + "') - " + wrong)
			return
		}
		set[name] = true
		if len(c.local) > localBefore {
			local[name] = value
		}
	}
	if err := t.apply(&c, by); err != nil {
		r.Error(err)
		return
	}
	if !r.Failed(t.setOnPeers(local)) {
		r.OK()
	}
}

// stageIgnored reports whether a value is that of a directive without effect, and then adds it to a change.
func (t *Table) stageIgnored(c *change, name, value string) (ignored bool) {
	p := t.find(name)
	ignored = (p == nil || p.set == nil) && t.config.Directives.ignores(name, value)
	if ignored {
		c.local = append(c.local, func() { t.rememberIgnored(name, value) })
	}
	return ignored
}

// find returns the parameter with a name in lower case, or nil.
func (t *Table) find(name string) *parameter {
	at, known := slices.BinarySearchFunc(t.all, name,
		func(p parameter, name string) int { return strings.Compare(p.name, name) })
	if !known {
		return nil
	}
	return &t.all[at]
}

// apply makes the staged values of one CONFIG SET take effect, all or none: first those in the cluster map, and then
// the local ones. by has the log attributes that identify the client.
func (t *Table) apply(c *change, by []any) error {
	// Only the change of the cluster map can fail, so it goes first.
	if err := t.commit(c, by); err != nil {
		return err
	}
	t.applyLocal(c)
	if c.snapshot != nil {
		return c.snapshot()
	}
	return nil
}

// applyLocal makes the staged values take effect that are in this node's memory.
func (t *Table) applyLocal(c *change) {
	for _, apply := range c.local {
		apply()
	}
	// The maximum length of a command log may have been lowered.
	for kind := range t.config.Recorder.Logs {
		log := &t.config.Recorder.Logs[kind]
		log.Trim(log.MaxEntries.Load())
	}
}

// commit writes the cluster-wide part of a CONFIG SET to the cluster map, and returns once every reachable node
// enforces it. A new password and other settings are combined into one change, so that they take effect together.
func (t *Table) commit(c *change, by []any) error {
	switch {
	case c.users != nil:
		return t.config.Auth.ChangeWithSettings(t.config.Context, t.config.Backend, c.users, c.settings, by...)
	case len(c.settings) > 0:
		return t.config.Backend.Change(t.config.Context, placement.Combine(c.settings...))
	}
	return nil
}
