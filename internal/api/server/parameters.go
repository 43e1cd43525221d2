package server

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/node/tracking"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// tuning holds the parameters that CONFIG SET changes on this port, until the node stops.
type tuning struct {
	logs         [logKinds]logLimits
	spikeMillis  atomic.Int64 // zero: latency spikes are not recorded
	trackLatency atomic.Bool
	percentiles  atomic.Pointer[[]float64]
	trackedKeys  atomic.Int64
	encodings    [len(encodingThresholds)]atomic.Int64
}

// setDefaults sets Redis's defaults.
func (t *tuning) setDefaults() {
	for kind, threshold := range [logKinds]int64{slowLog: 10_000, largeRequestLog: 1 << 20, largeReplyLog: 1 << 20} {
		t.logs[kind].threshold.Store(threshold)
		t.logs[kind].entries.Store(128)
	}
	t.trackLatency.Store(true)
	t.trackedKeys.Store(tracking.MaxKeys)
	t.percentiles.Store(&[]float64{50, 99, 99.9})
	for i, p := range encodingThresholds {
		t.encodings[i].Store(p.initial)
	}
}

// parameter is a setting in CONFIG GET and CONFIG SET.
type parameter struct {
	name string
	get  func(s *Server, t *router.Topology) string
	// of stands in the place of get if the value depends on the database that the client has selected.
	of func(r *request) string
	// parse checks a value, and returns a function that applies it or the reason why it is wrong. Without parse, CONFIG
	// SET accepts the present value only, and the error says howToChange.
	parse func(s *Server, value string) (apply func(), wrong string)
	// change adds a value that parse has accepted to a change of the whole cluster.
	change      func(c *clusterChange, value string)
	howToChange string
	// inMap marks a parameter without change whose value comes from the cluster map.
	inMap bool
}

// clusterChange collects what one CONFIG SET changes in the cluster map, to apply it atomically.
type clusterChange struct {
	database uint8 // selected by the client
	settings []placement.Change
	users    auth.Plan
}

func (c *clusterChange) add(setting placement.Change) { c.settings = append(c.settings, setting) }

// commit returns once every reachable node enforces the change.
func (c *clusterChange) commit(r *request) error {
	switch s := r.server; {
	case c.users != nil:
		return s.auth.ChangeWithSettings(s.ctx, s.config.Backend, c.users, c.settings, r.changedBy()...)
	case len(c.settings) > 0:
		return s.config.Backend.Change(s.ctx, placement.Combine(c.settings...))
	}
	return nil
}

// parameters are sorted by name. Settings of the whole cluster have the same names as in `katakv set`.
var parameters = slices.SortedFunc(
	slices.Values(slices.Concat(
		portParameters, encodingParameters(), fixedParameters, clusterParameters, limitParameters)),
	func(a, b parameter) int { return strings.Compare(a.name, b.name) })

// portParameters can be changed for this port.
var portParameters = []parameter{
	logThreshold("slowlog-log-slower-than", slowLog),
	logThreshold("commandlog-execution-slower-than", slowLog),
	logThreshold("commandlog-request-larger-than", largeRequestLog),
	logThreshold("commandlog-reply-larger-than", largeReplyLog),
	logLength("slowlog-max-len", slowLog),
	logLength("commandlog-slow-execution-max-len", slowLog),
	logLength("commandlog-large-request-max-len", largeRequestLog),
	logLength("commandlog-large-reply-max-len", largeReplyLog),
	number("latency-monitor-threshold", 0, maxPause.Milliseconds(),
		func(t *tuning) *atomic.Int64 { return &t.spikeMillis }),
	{
		name: "latency-tracking",
		get:  func(s *Server, _ *router.Topology) string { return yesNo(s.tuning.trackLatency.Load()) },
		parse: func(s *Server, value string) (func(), string) {
			on := strings.EqualFold(value, "yes")
			if !on && !strings.EqualFold(value, "no") {
				return nil, "argument must be 'yes' or 'no'"
			}
			return func() { s.tuning.trackLatency.Store(on) }, ""
		},
	},
	{
		name: "latency-tracking-info-percentiles",
		get: func(s *Server, _ *router.Topology) string {
			var words []string
			for _, p := range *s.tuning.percentiles.Load() {
				words = append(words, formatPercent(p))
			}
			return strings.Join(words, " ")
		},
		parse: parsePercentiles,
	},
	logLevelParameter,
	{
		name: "tracking-table-max-keys",
		get:  func(s *Server, _ *router.Topology) string { return strconv.FormatInt(s.tuning.trackedKeys.Load(), 10) },
		parse: func(s *Server, value string) (func(), string) {
			n, ok := syntax.ParseInt([]byte(value))
			if !ok || n < 1 || n > maxTrackedKeys {
				return nil, fmt.Sprintf("argument must be between 1 and %d inclusive", maxTrackedKeys)
			}
			return func() {
				s.tuning.trackedKeys.Store(n)
				s.config.Backend.Tracking().SetMaxKeys(int(n))
			}, ""
		},
	},
}

func logThreshold(name string, kind int) parameter {
	return number(name, -1, 1<<53, func(t *tuning) *atomic.Int64 { return &t.logs[kind].threshold })
}

func logLength(name string, kind int) parameter {
	return number(name, 0, maxSlowEntries, func(t *tuning) *atomic.Int64 { return &t.logs[kind].entries })
}

// maxTrackedKeys bounds the table of CLIENT TRACKING, which takes some 200 bytes a key.
const maxTrackedKeys = 100_000_000

// maxPercentiles bounds the length of a line of INFO.
const maxPercentiles = 64

func parsePercentiles(s *Server, value string) (func(), string) {
	percentiles := []float64{}
	for word := range strings.FieldsSeq(value) {
		p, err := strconv.ParseFloat(word, 64)
		if err != nil || !(p >= 0 && p <= 100) || len(percentiles) == maxPercentiles {
			return nil, "latency-tracking-info-percentiles is a list of up to 64 numbers between 0 and 100"
		}
		percentiles = append(percentiles, p)
	}
	return func() { s.tuning.percentiles.Store(&percentiles) }, ""
}

func formatPercent(p float64) string { return strconv.FormatFloat(p, 'f', -1, 64) }

// number returns a parameter whose values are numbers from least to most.
func number(name string, least, most int64, at func(*tuning) *atomic.Int64) parameter {
	return parameter{
		name: name,
		get:  func(s *Server, _ *router.Topology) string { return strconv.FormatInt(at(&s.tuning).Load(), 10) },
		parse: func(s *Server, value string) (func(), string) {
			n, ok := syntax.ParseInt([]byte(value))
			if !ok {
				return nil, "argument couldn't be parsed into an integer"
			}
			if n < least || n > most {
				return nil, fmt.Sprintf("argument must be between %d and %d inclusive", least, most)
			}
			return func() { at(&s.tuning).Store(n) }, ""
		},
	}
}

// fixedParameters cannot change while the node runs, except for requirepass.
var fixedParameters = []parameter{
	fixed("appendfsync", "always", "every acknowledged write is on the disks of a majority"),
	fixed("appendonly", "yes", "every acknowledged write is on the disks of a majority"),
	fixed("save", "", "every acknowledged write is on disk already"),
	fixed("tcp-keepalive", "15", "it is fixed"),
	fixed("timeout", "0", "idle connections are never closed"),
	{
		name: "requirepass", change: setPassword,
		get: func(s *Server, t *router.Topology) string {
			if s.auth.Users(t.Map).Default().AnyPassword() {
				return ""
			}
			return string(redacted) // only its hash is stored
		},
	},
	{
		name: "databases", get: func(s *Server, _ *router.Topology) string { return strconv.Itoa(s.databases()) },
		howToChange: "the number of databases is fixed",
	},
	{
		name: "cluster-enabled", get: func(s *Server, _ *router.Topology) string { return yesNo(s.clustered()) },
		howToChange: "a node has a cluster port and a plain port",
	},
	{
		name:        "maxclients",
		get:         func(s *Server, _ *router.Topology) string { return strconv.Itoa(s.config.MaxConnections) },
		howToChange: "it follows from how many files the node may open: see ulimit -n",
	},
	{
		name: "port", get: func(s *Server, _ *router.Topology) string { return strconv.Itoa(s.port()) },
		howToChange: "start the node with another --cluster-listen or --plain-listen",
	},
	{
		name:        "proto-max-bulk-len",
		get:         func(s *Server, t *router.Topology) string { return strconv.Itoa(s.limits(t).MaxValueBytes) },
		howToChange: "it is a setting of the whole cluster: raise it with `katakv set max-value-bytes=SIZE`",
		inMap:       true,
	},
}

func fixed(name, value, way string) parameter {
	return parameter{name: name, get: func(*Server, *router.Topology) string { return value }, howToChange: way}
}

// clusterParameters are settings in the cluster map. Most can only be changed with `katakv set`.
var clusterParameters = []parameter{
	{
		name: "notify-keyspace-events", change: setKeyspaceEvents,
		parse: func(_ *Server, value string) (func(), string) {
			if _, err := keyevent.Parse(value); err != nil {
				return nil, err.Error()
			}
			return func() {}, ""
		},
		get: func(_ *Server, t *router.Topology) string {
			if t.Map == nil {
				return ""
			}
			return t.Map.Settings.KeyspaceEvents.String()
		},
	},
	ofCluster("replicas", func(s *placement.Settings) any { return s.Replicas }),
	ofCluster("dead-after", func(s *placement.Settings) any { return cmp.Or(s.DeadAfter, placement.DefaultDeadAfter) }),
	ofCluster("audit-every",
		func(s *placement.Settings) any { return cmp.Or(s.AuditEvery, placement.DefaultAuditEvery) }),
	ofCluster("hold", func(s *placement.Settings) any { return s.Hold }),
	ofCluster("auto-split", func(s *placement.Settings) any { return s.AutoSplit }),
	ofCluster("split-bytes",
		func(s *placement.Settings) any { return cmp.Or(s.SplitBytes, placement.DefaultSplitBytes) }),
}

// setKeyspaceEvents is CONFIG SET notify-keyspace-events. It changes the setting for all nodes.
func setKeyspaceEvents(c *clusterChange, value string) {
	events, _ := keyevent.Parse(value)
	c.add(placement.Change{SetKeyspaceEvents: &placement.SetKeyspaceEvents{Events: events}})
}

// ofCluster returns a parameter that CONFIG GET shows from the settings of the cluster, and CONFIG SET refuses to
// change.
func ofCluster(name string, get func(*placement.Settings) any) parameter {
	return parameter{
		name: name, howToChange: "it is a setting of the whole cluster: use `katakv set " + name + "=VALUE`",
		inMap: true,
		get: func(_ *Server, t *router.Topology) string {
			if t.Map == nil {
				return ""
			}
			return fmt.Sprint(get(&t.Map.Settings))
		},
	}
}

func yesNo(yes bool) string {
	if yes {
		return "yes"
	}
	return "no"
}

// configGet is CONFIG GET pattern .... A parameter asked for by name is returned under the name as the client wrote it.
func (r *request) configGet() {
	type answer struct {
		name string
		*parameter
	}
	var answers []answer
	for i := range parameters {
		p := &parameters[i]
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
	if slices.ContainsFunc(answers, func(a answer) bool { return a.change != nil || a.inMap }) {
		r.refreshMap()
		r.Topology = r.server.config.Backend.Topology()
	}
	r.W.MapHeader(len(answers))
	for _, a := range answers {
		r.W.BulkString(a.name)
		if a.of != nil {
			r.W.BulkString(a.of(r))
		} else {
			r.W.BulkString(a.get(r.server, r.Topology))
		}
	}
}

// configSet is CONFIG SET parameter value .... If one value is wrong, nothing changes. Every parameter accepts its
// present value, because many clients set what they need without looking.
func (r *request) configSet() {
	args := r.Args[2:]
	if len(args)%2 != 0 {
		r.Fail("wrong number of arguments for 'config|set' command")
		return
	}
	var changes []func()
	inCluster := clusterChange{database: r.database()}
	set := make(map[string]bool)
	for i := 0; i < len(args); i += 2 {
		name, value := strings.ToLower(string(args[i])), string(args[i+1])
		at, known := slices.BinarySearchFunc(parameters, name,
			func(p parameter, name string) int { return strings.Compare(p.name, name) })
		if !known {
			r.Fail("Unknown option or number of arguments for CONFIG SET - '" + control.Printable(args[i]) + "'")
			return
		}
		p, apply, wrong := &parameters[at], func() {}, ""
		switch {
		case set[name]:
			wrong = "duplicate parameter"
		case p.parse != nil:
			apply, wrong = p.parse(r.server, value)
		case p.change == nil && !strings.EqualFold(value, p.get(r.server, r.Topology)):
			wrong = "can't set it here: " + p.howToChange
		}
		if wrong != "" {
			r.Fail("CONFIG SET failed (possibly related to argument '" + control.Printable(args[i]) + "') - " + wrong)
			return
		}
		set[name] = true
		changes = append(changes, apply)
		if p.change != nil {
			p.change(&inCluster, value)
		}
	}
	if err := inCluster.commit(r); err != nil {
		r.Error(err)
		return
	}
	for _, apply := range changes {
		apply()
	}
	for kind := range logKinds {
		r.server.logs[kind].trim(r.server.tuning.logs[kind].entries.Load())
	}
	r.OK()
}

func (r *request) configResetStat() {
	r.server.stats.Store(newStatistics())
	r.OK()
}

// limits returns the port's limits, with the limit for values from the cluster map.
func (s *Server) limits(t *router.Topology) command.Limits {
	limits := s.config.Limits
	if t.Map != nil && t.Map.Settings.MaxValueBytes > 0 {
		limits.MaxValueBytes = t.Map.Settings.MaxValueBytes
	}
	return limits
}
