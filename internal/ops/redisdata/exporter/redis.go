package exporter

import (
	"context"
	"errors"
	"iter"
	"maps"
	"slices"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/dump"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/store/rdb"
)

// redisTarget is a [keycopy.Target]: a Redis that is no cluster.
type redisTarget struct {
	pool  *remote.Pool
	exact bool
	// lacksNack is set for Valkey and Redis before 8.8: see forOlderStreams.
	lacksNack bool
	lacks     map[*dump.Module]bool
}

// ToRedis connects to the target of an export, a standalone Redis or Valkey master of version 5.0 or later. It detects
// what the server lacks, so that commands can be adapted: exact expiry times, newer stream commands, and the types
// of modules.
func ToRedis(ctx context.Context, s remote.Server) (keycopy.Target, error) {
	info, err := s.ReadInfo(ctx)
	switch {
	case err != nil:
		return nil, err
	case info["cluster_enabled"] == "1":
		return nil, errors.New("the target is a node of a Redis Cluster: export to a standalone server")
	case info["role"] == "slave":
		return nil, errors.New("the target is a replica: export to its master")
	case !info.AtLeast(5, 0):
		return nil, errors.New(info.Name() + " is too old: the target must be version 5.0 or later")
	}
	target := &redisTarget{
		pool: remote.NewPool(s, keycopy.Workers), exact: info.AtLeast(7, 0), lacksNack: !info.AtLeast(8, 8),
		lacks: map[*dump.Module]bool{},
	}
	for _, module := range dump.Modules {
		probe := target.pool.Run(ctx, 0, module.Probe())[0]
		// An error reply is a valid result of the probe. Only a failed connection is fatal.
		if probe.Err != nil && !remote.IsReply(probe.Err) {
			return nil, probe.Err
		}
		target.lacks[module] = dump.LacksModule(probe.Value)
	}
	return target, nil
}

func (s *redisTarget) Name() string      { return "the Redis" }
func (s *redisTarget) ExactExpiry() bool { return s.exact }
func (s *redisTarget) Durable() bool     { return false }

// Run executes commands on the target Redis as one pipeline, and returns one result for each. It adapts them to what
// the server supports. Newer stream commands are translated. Writing a type that the server lacks fails with
// [dump.Module.ErrMissing].
func (s *redisTarget) Run(ctx context.Context, database int, commands [][]any) []remote.Result {
	commands = slices.Clone(commands)
	refused := map[int]error{}
	for i, args := range commands {
		switch module := moduleWrittenBy(args); {
		case s.lacks[module]:
			// Send a command that the server rejects, rather than none. That keeps the replies aligned, and aborts a
			// surrounding MULTI.
			commands[i], refused[i] = []any{module.Command}, module.ErrMissing
		case s.lacksNack:
			commands[i] = forOlderStreams(args)
		}
	}
	results := s.pool.Run(ctx, database, commands...)
	for i, err := range refused {
		results[i].Err = err
	}
	return results
}

// moduleWrittenBy returns the type of the value that a command of a copy writes, or nil if every server has it.
func moduleWrittenBy(args []any) *dump.Module {
	switch args[0] {
	case "RESTORE":
		payload, _ := args[3].([]byte)
		return dump.ModuleOf(payload)
	case "BF.LOADCHUNK":
		return dump.Modules[rdb.FilterModule]
	}
	return nil
}

func (s *redisTarget) Do(ctx context.Context, database int, args []any) error {
	return s.Run(ctx, database, [][]any{args})[0].Err
}

func (s *redisTarget) Executor(database int) remote.Executor {
	return func(ctx context.Context, args ...any) (client.Value, error) {
		result := s.pool.Run(ctx, database, args)[0]
		return result.Value, result.Err
	}
}

func (s *redisTarget) Transact(ctx context.Context, database int, commands [][]any) error {
	return s.TransactAll(ctx, database, [][][]any{commands})[0]
}

// TransactAll executes each list of commands in its own MULTI/EXEC on the target Redis, all in one pipeline. It returns
// one error, or nil, for each transaction.
func (s *redisTarget) TransactAll(ctx context.Context, database int, transactions [][][]any) []error {
	var all [][]any
	for _, commands := range transactions {
		all = append(append(append(all, []any{"MULTI"}), commands...), []any{"EXEC"})
	}
	replies, results := s.Run(ctx, database, all), make([]error, len(transactions))
	for i, commands := range transactions {
		results[i] = outcome(replies[:len(commands)+2])
		replies = replies[len(commands)+2:]
	}
	return results
}

// outcome returns the error of a Redis transaction from the replies to MULTI, the commands and EXEC. An error inside
// EXEC's reply is joined with [remote.ErrPartial], because Redis does not roll back the other commands.
func outcome(replies []remote.Result) error {
	if err := remote.FirstError(replies); err != nil {
		return err
	}
	for _, reply := range replies[len(replies)-1].Value.Elems {
		if err := reply.Err(); err != nil {
			return errors.Join(remote.ErrPartial, err)
		}
	}
	return nil
}

// Keys lists the keys of a database by SCAN. A key may come twice.
func (s *redisTarget) Keys(ctx context.Context, database int) iter.Seq2[string, error] {
	do := func(ctx context.Context, args ...any) (client.Value, error) {
		reply := s.pool.Run(ctx, database, args)[0]
		return reply.Value, reply.Err
	}
	return func(yield func(string, error) bool) {
		err := remote.Scan(ctx, do, []any{"SCAN"}, remote.ScanCount, func(keys []string) (bool, error) {
			return !slices.ContainsFunc(keys, func(key string) bool { return !yield(key, nil) }), nil
		})
		if err != nil {
			yield("", err)
		}
	}
}

func (s *redisTarget) Count(ctx context.Context, database int) (int64, error) {
	reply := s.Run(ctx, database, [][]any{{"DBSIZE"}})[0]
	return reply.Value.Int, reply.Err
}

// Processes returns the run_id of the target Redis by its address, and reports whether it differs from known, the
// previous result. Then the server has restarted, and may have lost exported keys.
func (s *redisTarget) Processes(ctx context.Context, known map[string]string) (map[string]string, bool, error) {
	info, err := s.pool.Section(ctx, "server")
	if err != nil {
		return nil, false, err
	}
	now := map[string]string{s.pool.Addr: info["run_id"]}
	return now, len(known) > 0 && !maps.Equal(now, known), nil
}

// forOlderStreams translates a stream command, from the change feed or the copy of a large stream, for a server without
// XNACK and XIDMPRECORD. Commands for idempotency state become a harmless XLEN. XNACK becomes an XCLAIM that gives the
// pending entry to a consumer with an empty name. The result matches [rdb.Stream.ForRedis70].
func forOlderStreams(args []any) []any {
	name, _ := args[0].(string)
	if word, ok := args[0].([]byte); ok {
		name = string(word)
	}
	switch {
	case name == "XIDMPRECORD", name == "XCFGSET":
		return []any{"XLEN", args[1]} // callers expect one reply for each command
	case name == "XNACK" && len(args) == 10: // XNACK key group FAIL IDS 1 id RETRYCOUNT count FORCE
		return []any{"XCLAIM", args[1], args[2], "", 0, args[6], "TIME", 0, "RETRYCOUNT", args[8], "FORCE", "JUSTID"}
	}
	return args
}
