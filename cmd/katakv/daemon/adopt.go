package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/redisfiles"
	"github.com/katakv/katakv/internal/ops/replay"
	"github.com/katakv/katakv/internal/store/datadir"
)

// progressInterval is how often an adoption logs its progress.
const progressInterval = 5 * time.Second

// adoption loads the RDB or AOF files of a replaced Redis server into the data directory, at the start of `katakv
// redis-server`. Files that an earlier start has loaded or declined are not loaded again.
type adoption struct {
	files *redisfiles.Set
	// dataPath is for messages: the process may change its working directory when it drops its privileges.
	dataPath string
	// answerLoading serves the Redis port until its context ends, and then disconnects its clients. It runs only during
	// a load: at any other start, clients wait in the listener's backlog until the node serves them.
	answerLoading func(context.Context)
}

// inspectRedisData opens the RDB or AOF files that Redis would load with this configuration, and returns the adoption
// that may load them into KataKV. It writes nothing. It warns of data files that Redis would skip, because the operator
// may expect their data.
func inspectRedisData(cfg *Config, logger *slog.Logger) (*adoption, error) {
	redis := cfg.Redis
	files, err := redisfiles.Choose(redisfiles.Settings{
		Dir: redis.Dir, DBFilename: redis.DBFilename, AppendOnly: redis.AppendOnly,
		AppendFilename: redis.AppendFilename, AppendDirname: redis.AppendDirname,
	})
	if err != nil {
		return nil, fmt.Errorf("open Redis's data: %w", err)
	}
	for _, ignored := range files.Ignored {
		logger.Warn("Redis would not load this file, so KataKV ignores it too", "path", ignored.Path,
			"reason", ignored.Reason)
	}
	return &adoption{files: files, dataPath: cfg.Data}, nil
}

// run prepares the data directory before the node starts. It loads Redis's data files, records that the operator has
// declined them, or leaves the data as it is. An error means that the node must not start. It closes the files.
func (a *adoption) run(ctx context.Context, cfg *Config, logger *slog.Logger) (err error) {
	defer a.files.Close()
	facts, err := a.gather(ctx, cfg)
	if err != nil {
		return err
	}
	step, err := facts.step()
	// Even without new files, a crash may have left an adoption to clean up: OpenAdoption finishes a committed one, and
	// Discard removes an uncommitted one.
	if err != nil || step == leaveData && !facts.state.Loading && !facts.state.Committed {
		return err
	}
	dir, err := datadir.OpenAdoption(cfg.Data, facts.state)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dir.Close()) }()
	switch step {
	case loadFiles:
		return a.adopt(ctx, dir, cfg, logger)
	case declineFiles:
		record := facts.record
		if declined := unknownFiles(facts.files, record.all()); len(declined) > 0 {
			record.Declined = append(record.Declined, declined...)
			logger.Warn("keeping KataKV's data as chosen: Redis's changed files are not loaded")
		}
		if err := dir.SetRecord(record.String()); err != nil {
			return err
		}
	case leaveData:
	}
	return dir.Discard()
}

// gather collects the facts that decide whether Redis's data files are loaded: the state of the data directory, the
// files that earlier starts have loaded or declined, the operator's choice, and the hashes of the current files. It
// writes nothing.
func (a *adoption) gather(ctx context.Context, cfg *Config) (*adoptionFacts, error) {
	f := &adoptionFacts{
		files: make([]redisfiles.Fingerprint, len(a.files.Files)), incomplete: a.files.Missing != nil,
		choice: os.Getenv(config.EnvName(AdoptVariable)), dir: cfg.Redis.Dir, data: a.dataPath,
	}
	var err error
	if f.state, err = datadir.PeekAdoption(cfg.Data); err != nil {
		return nil, err
	}
	if f.record, err = parseAdoptionRecord(f.state.Record); err != nil {
		return nil, fmt.Errorf("the file ADOPTED in %s is damaged (%w): delete it", a.dataPath, err)
	}
	if _, m, _ := datadir.Peek(cfg.Data); m != nil { // the node reports errors
		f.clustered = len(m.Nodes) > 1
	}
	if f.needsHashes() {
		f.files, err = a.files.Fingerprints(ctx, f.record.all())
	}
	return f, err
}

// adopt replaces the node's data by the contents of Redis's RDB or AOF files. It builds the new data in a subdirectory
// and commits it only when it is complete, so a failure or crash never leaves partial data to be served. Meanwhile,
// clients of the Redis port get LOADING.
func (a *adoption) adopt(ctx context.Context, dir *datadir.Adoption, cfg *Config, logger *slog.Logger) error {
	began := clock.Monotonic()
	path, err := dir.Begin()
	if err != nil {
		return err
	}
	logger.Info("adopting Redis's data", "files", strings.Join(a.files.Paths(), " "), "bytes", a.files.Size())
	var answering sync.WaitGroup
	defer answering.Wait()
	answerCtx, stopAnswering := context.WithCancel(ctx)
	defer stopAnswering()
	answering.Go(func() { a.answerLoading(answerCtx) })
	cfg.reportAnswering() // the process that launched a daemon may exit now: the load may take minutes
	var record adoptionRecord
	var hashing sync.WaitGroup
	var hashErr error
	hashCtx, stopHashing := context.WithCancel(ctx)
	defer stopHashing()
	// The hashes are stored with the data, so that later starts recognize these files and do not load them again.
	hashing.Go(func() { record.Adopted, hashErr = a.files.Fingerprints(hashCtx, nil) })
	loaded, err := a.build(ctx, path, cfg, logger)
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
			err = fmt.Errorf("%w. To start without them, set %s=true", err, config.EnvName(SkipIndexesVariable))
		}
		return errors.Join(fmt.Errorf("cannot adopt Redis's data: %w", err), dir.Discard())
	}
	if err := dir.Commit(record.String()); err != nil {
		return err
	}
	debug.FreeOSMemory() // the node is about to allocate its own caches
	logger.Info("adopted Redis's data: its files are unchanged, and get no further writes", "rdbKeys", loaded.Keys,
		"aofCommands", loaded.Commands, "took", (clock.Monotonic() - began).Round(time.Millisecond))
	return nil
}

// build creates a single node's data in the empty directory dir, by replaying Redis's files on a temporary node that no
// client can reach. That node has one shard, so that commands run in order without cross-shard transactions. The shard
// is split into the configured number afterwards.
func (a *adoption) build(ctx context.Context, dir string, cfg *Config, logger *slog.Logger) (replay.Progress, error) {
	if cfg.NewCluster == nil {
		return replay.Progress{}, errors.New("this node joins a cluster: use 'katakv import'")
	}
	l, err := startLoader(ctx, dir, &cfg.Config, *cfg.NewCluster, logger)
	if err != nil {
		return replay.Progress{}, err
	}
	skipIndexes, _ := strconv.ParseBool(os.Getenv(config.EnvName(SkipIndexesVariable))) // anything else is false
	nextLog := clock.Monotonic() + progressInterval
	loaded, err := l.load(a.files, replay.Options{
		LoadTruncated: cfg.Redis.AOFLoadTruncated, IgnoreChecksum: !cfg.Redis.RDBChecksum, SkipIndexes: skipIndexes,
		Unrename:  func(args [][]byte) { cfg.Redis.Renames.Translate(args) },
		Databases: cfg.Redis.Databases,
		OnWarning: func(text string) { logger.Warn(text) },
		OnProgress: func(p replay.Progress) {
			if now := clock.Monotonic(); now >= nextLog {
				nextLog = now + progressInterval
				logger.Info("adopting Redis's data", "percent", 100*p.Bytes/a.files.Size(), "rdbKeys", p.Keys,
					"aofCommands", p.Commands)
			}
		},
	})
	if shards := cfg.NewCluster.Shards; err == nil && shards > 1 {
		err = l.split(shards)
	}
	return loaded, cmp.Or(l.stop(), err)
}

// checkUnchanged returns an error if a Redis is still appending to the files.
func (a *adoption) checkUnchanged() error {
	if at := slices.IndexFunc(a.files.Files, (*redisfiles.File).Grown); at >= 0 {
		return fmt.Errorf("%s has changed meanwhile: stop the Redis that writes to it", a.files.Files[at].Path)
	}
	return nil
}
