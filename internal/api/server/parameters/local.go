package parameters

import (
	"cmp"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/api/server/monitoring"
	"github.com/katakv/katakv/internal/store/syntax"
)

const (
	// MaxLogEntries bounds a command log: with the largest arguments this many take 50 MiB.
	MaxLogEntries = 10_000
	// maxLogThreshold and maxSpikeThreshold prevent overflows.
	maxLogThreshold, maxSpikeThreshold = 1 << 53, 24 * time.Hour
	// MaxTrackedKeys bounds the table of CLIENT TRACKING, which takes some 500 bytes a key.
	MaxTrackedKeys = 100_000_000
	// maxPercentiles bounds the length of a line of INFO.
	maxPercentiles = 64
)

// localParameters returns the parameters that CONFIG SET changes only in the memory of ports or nodes. Their values
// are lost at a restart. Redis's slowlog-* names and Valkey's commandlog-* names for the slow log share the same
// variables.
func (c *Config) localParameters() []parameter {
	m := c.Recorder
	slow := &m.Logs[monitoring.SlowLog]
	request, reply := &m.Logs[monitoring.LargeRequestLog], &m.Logs[monitoring.LargeReplyLog]
	trackedKeys := func() int64 { return int64(c.Backend.Tracking().MaxKeys()) }
	setTrackedKeys := func(n int64) { c.Backend.Tracking().SetMaxKeys(int(n)) }
	return []parameter{
		variable("timeout", c.IdleTimeout.Seconds, c.IdleTimeout.SetSeconds, formatInt, parseRange(0, math.MaxInt32)),
		number("slowlog-log-slower-than", -1, maxLogThreshold, &slow.Threshold),
		number("commandlog-execution-slower-than", -1, maxLogThreshold, &slow.Threshold),
		number("commandlog-request-larger-than", -1, maxLogThreshold, &request.Threshold),
		number("commandlog-reply-larger-than", -1, maxLogThreshold, &reply.Threshold),
		number("slowlog-max-len", 0, MaxLogEntries, &slow.MaxEntries),
		number("commandlog-slow-execution-max-len", 0, MaxLogEntries, &slow.MaxEntries),
		number("commandlog-large-request-max-len", 0, MaxLogEntries, &request.MaxEntries),
		number("commandlog-large-reply-max-len", 0, MaxLogEntries, &reply.MaxEntries),
		number("latency-monitor-threshold", 0, maxSpikeThreshold.Milliseconds(), &m.SpikeMillis),
		variable("latency-tracking", m.TrackLatency.Load, m.TrackLatency.Store, yesNo, parseYesNo),
		variable("latency-tracking-info-percentiles", m.Percentiles.Load, m.Percentiles.Store,
			formatPercentiles, parsePercentiles),
		// The ports of a node share these.
		c.outputLimits(),
		variable("maxclients", c.MaxConnections.Load, c.MaxConnections.Store, formatInt, c.parseMaxClients),
		variable("loglevel", c.LogLevel.Level, c.LogLevel.Set, formatLogLevel, ParseLogLevel),
		variable("tracking-table-max-keys", trackedKeys, setTrackedKeys, formatInt, parseTrackedKeys),
	}
}

// fixedParameters returns the read-only parameters, which clients and tools written for Redis query with CONFIG GET.
// Each has the explanation that CONFIG SET gives when it rejects a change. A directive from the configuration of
// `katakv redis-server` replaces the built-in parameter of the same name.
func (c *Config) fixedParameters() []parameter {
	syncMode := fixed("appendfsync", "always", "restart a single node with KATAKV_SYNC=always or everysec")
	if c.SyncMode != nil {
		syncMode.get = func(scope) string { return c.SyncMode() }
	}
	all := []parameter{
		syncMode,
		fixed("replicaof", "", "nodes replicate as a cluster"),
		fixed("slaveof", "", "nodes replicate as a cluster"),
		fixed("tcp-keepalive", "15", "it is fixed"),
		fixed("databases", strconv.Itoa(c.Databases), "the number of databases is fixed"),
		fixed("cluster-enabled", yesNo(c.Clustered), "a node has a cluster port and a plain port"),
		fixed("port", strconv.Itoa(c.TCPPort), "start the node with another --cluster-listen or --plain-listen"),
	}
	for name, value := range c.Directives.Fixed {
		all = slices.DeleteFunc(all, func(p parameter) bool { return p.name == name })
		all = append(all, fixed(name, value, "change the configuration and restart"))
	}
	return all
}

func fixed(name, value, howToChange string) parameter {
	return parameter{name: name, get: func(scope) string { return value }, howToChange: howToChange}
}

// variable returns a CONFIG parameter whose value is in the node's memory. Its set function only parses the value and
// stages the store. CONFIG SET applies the staged stores once all its values have proved valid.
func variable[T any](
	name string, load func() T, store func(T), format func(T) string, parse func(string) (_ T, wrong string),
) parameter {
	return parameter{
		name: name, get: func(scope) string { return format(load()) },
		set: func(c *change, text string) string {
			value, wrong := parse(text)
			c.local = append(c.local, func() { store(value) }) // a wrong value discards the whole change
			return wrong
		},
	}
}

// number returns a parameter whose values are numbers from least to most.
func number(name string, least, most int64, at *atomic.Int64) parameter {
	return variable(name, at.Load, at.Store, formatInt, parseRange(least, most))
}

// parseRange returns a parser for a CONFIG SET value that must be an integer from least to most. For any other value
// the parser returns Redis's error text in wrong.
func parseRange(least, most int64) func(value string) (n int64, wrong string) {
	return func(value string) (n int64, wrong string) {
		n, ok := syntax.ParseInt([]byte(value))
		if !ok {
			wrong = "argument couldn't be parsed into an integer"
		} else if n < least || n > most {
			wrong = fmt.Sprintf("argument must be between %d and %d inclusive", least, most)
		}
		return n, wrong
	}
}

func (c *Config) parseMaxClients(value string) (n int64, wrong string) {
	if n, wrong = parseRange(1, math.MaxUint32)(value); wrong == "" && n > int64(c.MostConnections) {
		wrong = fmt.Sprintf("the open file limit allows only %d clients: raise ulimit -n", c.MostConnections)
	}
	return n, wrong
}

func formatInt(n int64) string { return strconv.FormatInt(n, 10) }

func parseTrackedKeys(value string) (n int64, wrong string) {
	if n, ok := syntax.ParseInt([]byte(value)); ok && n >= 1 && n <= MaxTrackedKeys {
		return n, ""
	}
	return 0, fmt.Sprintf("argument must be between 1 and %d inclusive", MaxTrackedKeys)
}

func yesNo(yes bool) string {
	if yes {
		return "yes"
	}
	return "no"
}

func parseYesNo(value string) (yes bool, wrong string) {
	if yes = strings.EqualFold(value, "yes"); !yes && !strings.EqualFold(value, "no") {
		wrong = "argument must be 'yes' or 'no'"
	}
	return yes, wrong
}

func formatPercentiles(percentiles *[]float64) string {
	var words []string
	for _, p := range *percentiles {
		words = append(words, monitoring.FormatPercent(p))
	}
	return strings.Join(words, " ")
}

// parsePercentiles parses the value of latency-tracking-info-percentiles, the space-separated percentiles that INFO
// reports for each command. wrong is the error text for an invalid value.
func parsePercentiles(value string) (_ *[]float64, wrong string) {
	var percentiles []float64
	for word := range strings.FieldsSeq(value) {
		p, err := strconv.ParseFloat(word, 64)
		// The negated form of the range check also rejects NaN.
		if err != nil || !(p >= 0 && p <= 100) || len(percentiles) == maxPercentiles {
			return nil, "latency-tracking-info-percentiles is a list of up to 64 numbers between 0 and 100"
		}
		percentiles = append(percentiles, p)
	}
	return &percentiles, ""
}

// logLevels are Redis's names, followed by those of `katakv serve --log-level` that differ. The node has no log level
// between debug and info, so verbose shows the same as notice.
var logLevels = []struct {
	name  string
	level slog.Level
}{
	{"debug", slog.LevelDebug},
	{"verbose", slog.LevelDebug + 2},
	{"notice", slog.LevelInfo},
	{"warning", slog.LevelWarn},
	{"nothing", slog.LevelError + 4},
	{"info", slog.LevelInfo},
	{"warn", slog.LevelWarn},
	{"error", slog.LevelError},
}

// formatLogLevel returns the name of a log level for CONFIG GET. Redis's names come first in logLevels, and so win.
func formatLogLevel(level slog.Level) string {
	for _, l := range logLevels {
		if l.level == level {
			return l.name
		}
	}
	return level.String()
}

// ParseLogLevel returns the level with one of Redis's names, or why there is none.
func ParseLogLevel(value string) (_ slog.Level, wrong string) {
	for _, l := range logLevels {
		if strings.EqualFold(value, l.name) {
			return l.level, ""
		}
	}
	return 0, "argument(s) must be one of the following: debug, verbose, notice, warning, nothing"
}

// encodingThresholds are the parameters by which Redis chooses the encoding of collections in memory. Applications set
// them, so their values are stored; KataKV does not use them.
var encodingThresholds = [...]struct {
	name        string
	least, most int64
	initial     int64
}{
	{"hash-max-listpack-entries", 0, math.MaxInt64, 512},
	{"hash-max-listpack-value", 0, math.MaxInt64, 64},
	{"hll-sparse-max-bytes", 0, math.MaxInt64, 3000},
	{"list-compress-depth", 0, math.MaxInt32, 0},
	{"list-max-listpack-size", math.MinInt32, math.MaxInt32, -2},
	{"set-max-intset-entries", 0, math.MaxInt64, 512},
	{"set-max-listpack-entries", 0, math.MaxInt64, 128},
	{"set-max-listpack-value", 0, math.MaxInt64, 64},
	{"stream-node-max-bytes", 0, math.MaxInt64, 4096},
	{"stream-node-max-entries", 0, math.MaxInt64, 100},
	{"zset-max-listpack-entries", 0, math.MaxInt64, 128},
	{"zset-max-listpack-value", 0, math.MaxInt64, 64},
}

// encodingParameters returns the parameters by which Redis chooses the in-memory encoding of collections. They have no
// effect in KataKV. They exist so that applications that set them do not fail, and read back what they have set.
// given has the values of the configuration.
func encodingParameters(given map[string]string) (all []parameter) {
	for _, p := range encodingThresholds {
		at := new(atomic.Int64)
		at.Store(p.initial)
		alias := strings.Replace(p.name, "listpack", "ziplist", 1)
		if n, err := strconv.ParseInt(cmp.Or(given[p.name], given[alias]), 10, 64); err == nil {
			at.Store(n)
		}
		all = append(all, number(p.name, p.least, p.most, at))
		// As in Redis, thresholds that are older than listpacks keep their "ziplist" names, as aliases of the same
		// value. Sets never had such names.
		if alias != p.name && !strings.HasPrefix(p.name, "set-") {
			all = append(all, number(alias, p.least, p.most, at))
		}
	}
	return all
}
