package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/membership"
	"github.com/katakv/katakv/internal/ops/bootstrap"
	"github.com/katakv/katakv/internal/ops/redisdata/redisfiles"
	"github.com/katakv/katakv/internal/ops/redisdata/replay"
	"github.com/katakv/katakv/internal/store/datadir"
)

// progressInterval is how often an adoption logs its progress.
const progressInterval = 5 * time.Second

// adoption loads the RDB or AOF files of a replaced Redis server, or a snapshot that the user has put back, into the
// data directory, at the start of `katakv redis-server`. Files that the node knows are not loaded again.
type adoption struct {
	*redisData
	ports *openPorts
	// answerLoading serves the Redis port until its context ends, and then disconnects its clients. It runs only during
	// a load: at any other start, clients wait in the listener's backlog until the node serves them.
	answerLoading func(context.Context)
}

// foundFiles is what a start has found out about Redis's files.
type foundFiles struct {
	record redisfiles.Record
	// current selects those that have all data. written is when they were written; zero if there are none.
	current redisfiles.Selection
	written time.Time
	// replaceable is [redisfiles.Publisher.Replaceable].
	replaceable []redisfiles.Fingerprint
}

// run prepares the data directory before the node starts. It loads Redis's data files, records that the operator has
// declined them, or leaves the data as it is. An error means that the node must not start.
func (a *adoption) run(ctx context.Context, cfg *Config, logger *slog.Logger) (found foundFiles, err error) {
	facts, step, err := a.decide(ctx, cfg, logger)
	if err != nil {
		return found, err
	}
	// Even without new files, a crash may have left an adoption to clean up: OpenAdoption finishes a committed one, and
	// Discard removes an uncommitted one.
	dir, err := datadir.OpenAdoption(cfg.Data, facts.state)
	if err != nil {
		return found, err
	}
	defer func() { err = errors.Join(err, dir.Close()) }()
	if err := a.askPeers(ctx, cfg, facts, step, logger); err != nil {
		return found, err
	}
	record := facts.record
	record.Watched, record.Server, record.Ignored = a.paths(), cfg.DataOwner.Server, nil
	if facts.source != besideFiles {
		record.Ignored = record.Foreign(facts.beside)
	}
	if facts.isChosen() {
		record.Chosen = facts.choice
	}
	generation := facts.generation
	switch step {
	case loadFiles:
		found, err = a.load(ctx, dir, cfg, record, facts, logger)
		if facts.source == primaryFiles { // a first start has hashed them only now
			facts.primary = found.record.Adopted
		}
		id, _, _ := datadir.Peek(cfg.Data) // the node reports errors
		generation = fmt.Sprint(id.Cluster)
	case rejoin:
		logger.Info("the volume has only a snapshot, which is not loaded: rejoining the cluster")
		found.record = redisfiles.Record{
			Watched: record.Watched, Server: record.Server, Ignored: record.Ignored, Adopted: facts.files(),
			Valkey: a.files.FromValkey(),
		}
		err = errors.Join(dir.SetRecord(found.record.String()), dir.Discard())
	case declineFiles, leaveData:
		found, err = a.leave(dir, record, facts, logger)
	}
	if err != nil {
		return found, err
	}
	warnOfUnmatchedChoice(facts, generation, logger)
	formsCluster := !facts.state.HasData && cfg.Listed() // a member offers no choices
	if !formsCluster && (step == loadFiles || !facts.unidentified) {
		a.adviseOnFiles(facts, found.current, generation, logger)
	}
	return found, nil
}

// load carries out loadFiles. record is that of the data which it replaces.
func (a *adoption) load(
	ctx context.Context, dir *datadir.Adoption, cfg *Config, record redisfiles.Record, facts *adoptionFacts,
	logger *slog.Logger,
) (found foundFiles, err error) {
	record.Declined, record.Latest, record.Valkey = nil, "", a.files.FromValkey()
	record.Snapshots = redisfiles.WithoutGone(record.Snapshots, facts.present(), a.settings)
	if facts.source != primaryFiles { // they stay known, or the next start would take them for a restore
		record.Declined = record.Foreign(facts.primary)
	}
	err = a.adopt(ctx, dir, cfg, &record, facts, logger)
	if facts.source != otherFiles {
		found.current = redisfiles.Selection{RDB: !a.files.AOF, AOF: a.files.AOF}
	}
	found.record = record
	return found, err
}

// leave carries out leaveData and declineFiles: it records the new files as declined, if there are any.
func (a *adoption) leave(
	dir *datadir.Adoption, record redisfiles.Record, facts *adoptionFacts, logger *slog.Logger,
) (foundFiles, error) {
	declined := facts.unknown()
	record.Declined = redisfiles.WithoutGone(record.Declined, facts.present(), a.settings)
	if len(declined) > 0 {
		record.Declined = append(record.Declined, declined...)
		logger.Warn("keeping KataKV's data: Redis's changed files are not loaded", "files", describeFiles(declined))
	}
	// A volume of an earlier release has no such record.
	record.Valkey = record.Valkey || record.Latest == "" && a.files.FromValkey()
	found := foundFiles{record: record, written: redisfiles.LastWritten(facts.primary)}
	isCurrent := func(files []redisfiles.Fingerprint) bool {
		current := (facts.saved || !facts.state.HasData) && record.AreLatest(files)
		if current {
			found.replaceable = append(found.replaceable, record.Own(files)...)
		}
		return current
	}
	if a.settings.AppendOnly {
		found.current = redisfiles.Selection{RDB: isCurrent(facts.beside), AOF: isCurrent(facts.primary)}
	} else {
		found.current.RDB = isCurrent(facts.primary)
	}
	if len(facts.beside) > 0 {
		found.written = redisfiles.LastWritten(facts.beside)
	}
	if facts.clustered { // a member's snapshots are always older than its data, and it offers no choice to load them
		found.replaceable = slices.Clone(record.Snapshots)
	}
	if record.String() != facts.state.Record {
		err := dir.SetRecord(record.String())
		if err != nil {
			return found, err
		}
	}
	return found, dir.Discard()
}

// askPeers waits until the peers, if there are any, allow a step.
func (a *adoption) askPeers(
	ctx context.Context, cfg *Config, facts *adoptionFacts, step adoptionStep, logger *slog.Logger,
) error {
	volume := membership.Volume{Files: step == loadFiles}
	if step == rejoin {
		volume.Snapshot = facts.snapshotOf
	}
	err := meetPeers(ctx, cfg, a.ports, volume, logger)
	if errors.Is(err, bootstrap.ErrOnlySnapshots) {
		return fmt.Errorf("%w. To restore %s, give the other nodes empty volumes, and set %s", err,
			describeFiles(facts.files()), assignment(facts.replace()))
	}
	return err
}

// decide returns the step of this start, or the error that asks the operator.
func (a *adoption) decide(ctx context.Context, cfg *Config, logger *slog.Logger) (*adoptionFacts, adoptionStep, error) {
	facts, err := a.gather(ctx, cfg, logger)
	if err != nil {
		return nil, 0, err
	}
	a.warnOfIgnored(facts, logger)
	step, err := facts.step()
	if err != nil && facts.putByUser() && hasNoKeys(ctx, cfg, logger) {
		facts.empty = true
		if facts.state, err = datadir.PeekAdoption(cfg.Data); err == nil {
			step, err = facts.step()
		}
	}
	return facts, step, err
}

// hasNoKeys runs the node without any port, to see whether it is empty. After an error it is not known to be.
func hasNoKeys(ctx context.Context, cfg *Config, logger *slog.Logger) bool {
	alone := *cfg
	alone.Formation.Peers = ""
	quiet := slog.New(errorsOnly{logger.Handler()})
	guard, err := newPeerGuard(&alone, quiet)
	if err != nil {
		return false
	}
	n, err := openRestored(&alone, &openPorts{peer: merge(), guard: guard}, quiet)
	if err != nil {
		return false
	}
	n.Start()
	defer n.Stop()
	found, err := n.Backups.HasKeys(ctx)
	return err == nil && !found && n.Topology().Map.Settings.Follow == ""
}

// adopt replaces the node's data by the contents of Redis's RDB or AOF files. It builds the new data in a subdirectory
// and commits it only when it is complete, so a failure or crash never leaves partial data to be served. Meanwhile,
// clients of the Redis port get LOADING.
func (a *adoption) adopt(
	ctx context.Context, dir *datadir.Adoption, cfg *Config, record *redisfiles.Record, facts *adoptionFacts,
	logger *slog.Logger,
) error {
	began := clock.Monotonic()
	path, err := dir.Begin()
	if err != nil {
		return err
	}
	if facts.state.HasData {
		logger.Warn("restoring Redis's files in place of KataKV's data, which is kept in a subdirectory replaced-*",
			"files", describeFiles(facts.files()))
	}
	logger.Info("adopting Redis's data", "files", strings.Join(a.files.Paths(), " "), "bytes", a.files.Size())
	var answering sync.WaitGroup
	defer answering.Wait()
	answerCtx, stopAnswering := context.WithCancel(ctx)
	defer stopAnswering()
	answering.Go(func() { a.answerLoading(answerCtx) })
	cfg.reportAnswering() // the process that launched a daemon may exit now: the load may take minutes
	var hashing sync.WaitGroup
	var hashErr error
	hashCtx, stopHashing := context.WithCancel(ctx)
	defer stopHashing()
	// The hashes are stored with the data, so that later starts recognize these files and do not load them again.
	hashing.Go(func() { record.Adopted, hashErr = a.files.Fingerprints(hashCtx, facts.files()) })
	loaded, indexes, err := a.build(ctx, path, cfg, logger)
	if err != nil {
		stopHashing()
	}
	hashing.Wait()
	// checkUnchanged fails if a running Redis has appended to the files during the load.
	switch err = cmp.Or(err, hashErr, a.checkUnchanged()); {
	case ctx.Err() != nil: // the subdirectory stays, and marks the interruption
		logger.Warn("the adoption was interrupted: the next start begins again")
		return ctx.Err()
	case err != nil:
		if _, ok := errors.AsType[replay.IndexError](err); ok {
			err = fmt.Errorf("%w. To start without those indexes, set %s=true", err,
				config.EnvName(SkipIndexesVariable))
		}
		if _, ok := errors.AsType[*replay.TypeError](err); ok {
			err = fmt.Errorf("%w. To start without those keys, set %s=true: Redis's files are kept", err,
				config.EnvName(SkipTypesVariable))
		}
		if facts.state.HasData && facts.source != otherFiles && len(facts.unknown()) > 0 {
			err = fmt.Errorf("%w. To start with KataKV's data instead, set %s", err, assignment(facts.keep()))
		}
		if !facts.state.HasData && facts.source == besideFiles {
			err = fmt.Errorf("%w. To start empty instead, move %s away", err, a.settings.RDBPath())
		}
		return errors.Join(fmt.Errorf("cannot adopt Redis's data: %w", err), dir.Discard())
	}
	isLoaded := func(index string) bool { return slices.Contains(indexes, index) }
	lost := slices.DeleteFunc(slices.Clone(record.Indexes), isLoaded)
	record.Indexes = indexes
	if err := dir.Commit(record.String()); err != nil {
		return err
	}
	if len(lost) > 0 && len(a.files.Files) > 0 {
		logger.Warn("the loaded files lack search indexes that the replaced data had, as after a Redis has saved "+
			"them: run FT.CREATE again", "indexes", strings.Join(lost, " "))
	}
	if loaded.LeftOut > 0 {
		logger.Warn("only Redis's files have the keys that were left out: the first snapshot moves those files to "+
			filepath.Join(a.settings.Dir, redisfiles.OriginalsName), "keys", loaded.LeftOut)
	}
	debug.FreeOSMemory() // the node is about to allocate its own caches
	logger.Info("adopted Redis's data", "rdbKeys", loaded.Keys, "aofCommands", loaded.Commands,
		"took", (clock.Monotonic() - began).Round(time.Millisecond))
	return nil
}

// build creates a single node's data in the empty directory dir, by replaying Redis's files on a temporary node that no
// client can reach. That node has one shard, so that commands run in order without cross-shard transactions. The shard
// is split into the configured number afterwards. indexes are the names of the search indexes that it has.
func (a *adoption) build(
	ctx context.Context, dir string, cfg *Config, logger *slog.Logger,
) (loaded replay.Progress, indexes []string, err error) {
	if cfg.NewCluster == nil {
		return loaded, nil, errors.New("this node joins a cluster: use 'katakv import'")
	}
	l, err := startLoader(ctx, dir, &cfg.Config, *cfg.NewCluster, logger)
	if err != nil {
		return loaded, nil, err
	}
	nextLog := clock.Monotonic() + progressInterval
	loaded, err = l.load(a.files, replay.Options{
		LoadTruncated: cfg.Redis.AOFLoadTruncated, IgnoreChecksum: !cfg.Redis.RDBChecksum,
		SkipIndexes: isEnabled(SkipIndexesVariable), SkipTypes: isEnabled(SkipTypesVariable),
		Unrename:  func(args [][]byte) { cfg.Redis.Renames.Translate(args) },
		Databases: cfg.Redis.Databases,
		OnWarning: func(text string) { logger.Warn(text) },
		OnProgress: func(p replay.Progress) {
			if now := clock.Monotonic(); now >= nextLog {
				nextLog = now + progressInterval
				logger.Info("adopting Redis's data", "percent", 100*p.Bytes/max(a.files.Size(), 1),
					"rdbKeys", p.Keys, "aofCommands", p.Commands)
			}
		},
		BloomParameters: cfg.Redis.BloomParameters(),
	})
	if err == nil {
		indexes, err = l.indexNames()
	}
	if shards := cfg.NewCluster.Shards; err == nil && shards > 1 {
		err = l.split(shards)
	}
	return loaded, indexes, cmp.Or(l.stop(), err)
}

func isEnabled(variable string) bool {
	enabled, _ := strconv.ParseBool(os.Getenv(config.EnvName(variable))) // anything else is false
	return enabled
}

// checkUnchanged returns an error if a Redis is still appending to the files.
func (a *adoption) checkUnchanged() error {
	if at := slices.IndexFunc(a.files.Files, (*redisfiles.File).Grown); at >= 0 {
		return fmt.Errorf("%s has changed meanwhile: stop the Redis that writes to it", a.files.Files[at].Path)
	}
	return nil
}
