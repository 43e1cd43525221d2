package clusterconfig

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/ops/archive"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command/cdc"
)

// Setting is a setting that can be changed while the cluster runs.
type Setting struct {
	Name, Kind, Default string // Default is its value in a new cluster
	Usage               string
	parse               func(value string) (placement.Change, error)
}

// Settings lists all settings that can be changed while the cluster runs. The manual has the same table.
var Settings = []Setting{
	{
		"replicas", "N", "3, or the number of nodes if less",
		"replication factor; replicas are added or removed to match", func(value string) (placement.Change, error) {
			n, err := strconv.Atoi(value)
			return placement.Change{SetReplicas: &placement.SetReplicas{Replicas: n}}, err
		},
	},
	{
		"dead-after", "DURATION", "5m",
		"how long a node may be unreachable before it is declared dead",
		func(value string) (placement.Change, error) {
			d, err := time.ParseDuration(value)
			return placement.Change{SetDeadAfter: &placement.SetDeadAfter{DeadAfter: d}},
				notZero(d, err, "hold=true keeps nodes from being declared dead")
		},
	},
	{
		"audit-every", "DURATION", "24h",
		"interval between replica audits of each shard", func(value string) (placement.Change, error) {
			d, err := time.ParseDuration(value)
			return placement.Change{SetAuditEvery: &placement.SetAuditEvery{AuditEvery: d}},
				notZero(d, err, "to audit rarely, use a long interval, such as 8760h")
		},
	},
	{
		"hold", "BOOL", "false",
		"start no moves and declare no node dead; running moves finish",
		func(value string) (placement.Change, error) {
			b, err := strconv.ParseBool(value)
			return placement.Change{SetHold: &placement.SetHold{Hold: b}}, err
		},
	},
	{
		"auto-split", "BOOL", "true unless --shards was a number",
		"split shards automatically by size, load and node count; see 'katakv plan splits'",
		func(value string) (placement.Change, error) {
			b, err := strconv.ParseBool(value)
			return placement.Change{SetAutoSplit: &placement.SetAutoSplit{AutoSplit: b}}, err
		},
	},
	{
		"split-bytes", "SIZE", "4GiB",
		"on-disk size at which a shard is split", func(value string) (placement.Change, error) {
			n, err := config.ParseBytes(value)
			return placement.Change{SetSplitBytes: &placement.SetSplitBytes{SplitBytes: n}},
				notZero(n, err, "auto-split=false disables automatic splits")
		},
	},
	{
		"moves", "N", "16",
		"maximum number of concurrent replica moves",
		func(value string) (placement.Change, error) {
			n, err := strconv.Atoi(value)
			return placement.Change{SetMoves: &placement.SetMoves{Moves: n}},
				notZero(n, err, "hold=true pauses replica moves")
		},
	},
	{
		"plain-database-0", "spread|single", "spread",
		"single gives the plain port a separate, unsharded database 0; the current one must be empty",
		func(value string) (placement.Change, error) {
			var err error
			if value != string(placement.DatabaseSpread) && value != string(placement.DatabaseSingle) {
				err = errors.New("unknown")
			}
			return placement.Change{
				SetPlainDatabase0: &placement.SetPlainDatabase0{Database: placement.PlainDatabase0(value)},
			}, err
		},
	},
	{
		"leader-placement", "follow-clients|even", "follow-clients",
		"follow-clients: leaders move to a node while most requests arrive at its plain port; even: they stay " +
			"spread over all nodes",
		func(value string) (placement.Change, error) {
			choice := placement.LeaderPlacement(value)
			return placement.Change{SetLeaderPlacement: &placement.SetLeaderPlacement{Placement: choice}},
				choice.Validate()
		},
	},
	{
		"pipeline-order", "except-bulk|strict|per-shard", "except-bulk",
		"order of a pipeline's commands on the plain port; except-bulk: as in Redis, except within a run of 8 or " +
			"more of one write command; strict: always as in Redis; per-shard: only within each shard",
		func(value string) (placement.Change, error) {
			order := placement.PipelineOrder(value)
			return placement.Change{SetPipelineOrder: &placement.SetPipelineOrder{Order: order}}, order.Validate()
		},
	},
	{
		"multi-key-commands", "atomic|per-shard", "atomic",
		"per-shard: each shard executes MSET, DEL, UNLINK, MGET, EXISTS and TOUCH for its own keys, which is faster " +
			"but not atomic",
		func(value string) (placement.Change, error) {
			commands := placement.MultiKeyCommands(value)
			return placement.Change{SetMultiKeyCommands: &placement.SetMultiKeyCommands{Commands: commands}},
				commands.Validate()
		},
	},
	{
		"search-default-dialect", "1|2|3|4", "1", "the syntax of search queries that have no DIALECT",
		func(value string) (placement.Change, error) {
			dialect, err := placement.ParseSearchDialect(value)
			return placement.Change{SetSearchDialect: &placement.SetSearchDialect{Dialect: dialect}}, err
		},
	},
	{
		"busy-reply-threshold", "DURATION", "5s",
		"how long a script runs before other clients get BUSY; 0 lets them wait",
		func(value string) (placement.Change, error) {
			d, err := time.ParseDuration(value)
			return placement.Change{SetBusyReplyThreshold: &placement.SetBusyReplyThreshold{Threshold: d}}, err
		},
	},
	{
		"script-timeout", "DURATION", "5m",
		"how long a script runs before it is ended and rolled back, 10ms to 1h",
		func(value string) (placement.Change, error) {
			d, err := time.ParseDuration(value)
			return placement.Change{SetScriptTimeout: &placement.SetScriptTimeout{Timeout: d}}, err
		},
	},
	{
		"notify-keyspace-events", "CLASSES", "none",
		"keyspace notifications, as in Redis: KEA for most events, Ex for expired keys",
		func(value string) (placement.Change, error) {
			events, err := keyevent.Parse(value)
			return placement.Change{SetKeyspaceEvents: &placement.SetKeyspaceEvents{Events: events}}, err
		},
	},
	{
		"max-value-bytes", "SIZE", "8MiB",
		"maximum value size, up to 64MiB; cannot be lowered",
		func(value string) (placement.Change, error) {
			n, err := config.ParseBytes(value)
			return placement.Change{SetMaxValueBytes: &placement.SetMaxValueBytes{MaxValueBytes: int(n)}}, err
		},
	},
	{
		"max-bytes", "[DATABASE:|all:]SIZE", "0",
		"size limit of a database (0 unless given) or of all together, counting one replica; 0 is unlimited",
		func(value string) (placement.Change, error) {
			database, size, err := cutDatabase(value)
			if err != nil {
				return placement.Change{}, err
			}
			n, err := config.ParseBytes(size)
			return placement.Change{SetMaxBytes: &placement.SetMaxBytes{Database: database, MaxBytes: n}}, err
		},
	},
	{
		"maxmemory-policy", "[DATABASE:|all:]POLICY", "noeviction",
		"eviction policy at max-bytes, such as allkeys-lru; noeviction rejects writes",
		func(value string) (placement.Change, error) {
			database, name, err := cutDatabase(value)
			if err != nil {
				return placement.Change{}, err
			}
			policy, err := placement.ParseEviction(name)
			if err != nil {
				err = adviceError(err.Error())
			}
			return placement.Change{SetEviction: &placement.SetEviction{Database: database, Eviction: policy}}, err
		},
	},
	{
		"archive", "URL", "none",
		"archive for point-in-time recovery: s3://BUCKET/PREFIX, or a directory shared by all nodes",
		parseArchive,
	},
	{
		"archive-keep", "DAYS", "0",
		"archive retention, such as 30d; 0 keeps everything",
		func(value string) (placement.Change, error) {
			d, err := parseDays(value)
			return placement.Change{SetArchiveKeep: &placement.SetArchiveKeep{ArchiveKeep: d}}, err
		},
	},
	{
		"feed", "BOOL", "false",
		"enable the change feed (CDC) over HTTP", func(value string) (placement.Change, error) {
			b, err := strconv.ParseBool(value)
			return placement.Change{SetFeed: &placement.SetFeed{Feed: b}}, err
		},
	},
	{
		"follow", "URL", "none",
		"run as a standby of katakv://HOST:PORT,... (plain ports; katakvs:// for TLS); none promotes the " +
			"standby; resync accepts a replaced primary",
		func(value string) (placement.Change, error) {
			if value == "resync" {
				return placement.Change{SetFollow: &placement.SetFollow{Resync: true}}, nil
			}
			if value == "none" {
				value = ""
			} else if _, err := placement.ParseFollowed(value); err != nil {
				return placement.Change{}, secretError{err}
			}
			return placement.Change{SetFollow: &placement.SetFollow{Follow: value}}, nil
		},
	},
	{
		"read-only", "BOOL", "false",
		"reject client writes; the command waits for running writes",
		func(value string) (placement.Change, error) {
			b, err := strconv.ParseBool(value)
			return placement.Change{SetReadOnly: &placement.SetReadOnly{ReadOnly: b}}, err
		},
	},
	{
		"feed-streams", "STREAMS", "none",
		"space-separated Redis streams that receive the change feed, such as 'changes " +
			"orders?prefix=order:&values=true'",
		parseFeedStreams,
	},
	{
		"history-bytes", "SIZE", "256MiB",
		"change history retained per shard for feeds, standbys and the archive",
		func(value string) (placement.Change, error) {
			n, err := config.ParseBytes(value)
			return placement.Change{SetHistoryBytes: &placement.SetHistoryBytes{HistoryBytes: n}},
				notZero(n, err, "archive=none, feed=false and feed-streams=none disable the change history")
		},
	},
	{
		"max-feature-level", "N", "0",
		"cap the feature level so that an upgrade can be rolled back; 0 is no cap",
		func(value string) (placement.Change, error) {
			level, err := strconv.ParseUint(value, 10, 32)
			return placement.Change{
				SetMaxFeatureLevel: &placement.SetMaxFeatureLevel{Level: katakv.FeatureLevel(level)},
			}, err
		},
	},
}

// cutDatabase splits a setting's value of the form [DATABASE:|all:]REST. Without a prefix, the database is 0. The
// prefix "all" yields placement.AllDatabases, the reserved number of the limit that all databases share.
func cutDatabase(value string) (database uint8, rest string, err error) {
	number, rest, some := strings.Cut(value, ":")
	if !some {
		return 0, value, nil
	}
	if number == "all" {
		return placement.AllDatabases, rest, nil
	}
	n, err := strconv.ParseUint(number, 10, 8)
	if n >= placement.AllDatabases && err == nil {
		err = adviceError(fmt.Sprintf("there is no database %d", n))
	}
	return uint8(n), rest, err
}

// adviceError explains why a value is rejected, or names the setting that does what was probably meant. parseSetting
// shows it in place of the setting's general usage.
type adviceError string

func (i adviceError) Error() string { return string(i) }

// secretError rejects a value that may contain a secret, such as a URL with a password. parseSetting does not repeat
// the value in its error.
type secretError struct{ error }

// parseDays reads a duration, also one in days.
func parseDays(value string) (time.Duration, error) {
	if days, ok := strings.CutSuffix(value, "d"); ok {
		n, err := strconv.ParseUint(days, 10, 16)
		return time.Duration(n) * 24 * time.Hour, err
	}
	return time.ParseDuration(value)
}

// parseFeedStreams validates the setting feed-streams, the Redis streams that receive CDC events, and returns the
// change of the cluster map. "none" is stored as the empty string.
func parseFeedStreams(value string) (placement.Change, error) {
	if value == "none" {
		value = ""
	}
	if _, err := cdc.ParseFeedStreams(value, 0); err != nil {
		return placement.Change{}, adviceError(err.Error())
	}
	return placement.Change{SetFeedStreams: &placement.SetFeedStreams{FeedStreams: value}}, nil
}

// parseArchive validates the setting archive, the location of the archive for point-in-time recovery, and returns the
// change of the cluster map. "none" disables the archive. The URL may contain a secret, so errors are a secretError.
func parseArchive(value string) (placement.Change, error) {
	if value == "none" {
		value = ""
	}
	if value != "" {
		if _, err := archive.ParseLocation(value); err != nil {
			return placement.Change{}, secretError{err}
		}
	}
	return placement.Change{SetArchive: &placement.SetArchive{Archive: value}}, nil
}

// notZero returns advice as the error if a value was parsed as zero, and otherwise err. In the cluster map, zero stands
// for the default, so a user who sets 0 to disable a feature would get the default instead.
func notZero[N int | int64 | time.Duration](value N, err error, advice adviceError) error {
	if err == nil && value == 0 {
		return advice
	}
	return err
}

// Parse combines NAME=VALUE arguments into one atomic change.
func Parse(args []string) (_ placement.Change, err error) {
	steps := make([]placement.Change, len(args))
	for i, arg := range args {
		if steps[i], err = parseSetting(arg); err != nil {
			return placement.Change{}, err
		}
	}
	return placement.Combine(steps...), nil
}

// parseSetting converts one NAME=VALUE argument of `katakv set` into a change of the cluster map. For an invalid value,
// the error has the parser's advice if there is any, and otherwise the setting's syntax and usage. It omits a value
// that may contain a secret.
func parseSetting(arg string) (placement.Change, error) {
	name, value, ok := strings.Cut(arg, "=")
	if !ok {
		return placement.Change{}, fmt.Errorf("%q is not a setting: use NAME=VALUE", arg)
	}
	names := make([]string, len(Settings))
	for i, s := range Settings {
		if names[i] = s.Name; s.Name != name {
			continue
		}
		change, err := s.parse(value)
		if advice, ok := errors.AsType[adviceError](err); ok {
			return placement.Change{}, fmt.Errorf("%s cannot be %s: %w", name, value, advice)
		}
		if _, ok := errors.AsType[secretError](err); ok {
			return placement.Change{}, fmt.Errorf("%s: %w", name, err)
		}
		if err != nil {
			return placement.Change{},
				fmt.Errorf("%s cannot be %q: write %s=%s: %s", name, value, name, s.Kind, s.Usage)
		}
		return change, nil
	}
	return placement.Change{}, fmt.Errorf("unknown cluster setting %q: use one of %s",
		name, strings.Join(names, ", "))
}
