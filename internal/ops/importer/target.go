package importer

import (
	"context"
	"errors"
	"iter"

	"github.com/katakv/katakv/client"
)

// result is the reply to a command, or its error.
type result struct {
	value client.Value
	err   error
}

// Target is where keys are written. [ToCluster], [ToWatchedCluster] and [ToRedis] return one.
type Target interface {
	// run executes commands, each on a key of a database, in any order. They may be sent again, and must allow that. If
	// the error of a result matches [client.ErrUnknown], the command may take effect for some time.
	run(ctx context.Context, database int, commands [][]any) []result
	// do executes one command exactly once, unless it returns an error.
	do(ctx context.Context, database int, args []any) error
	// transact executes commands on keys of one slot together, once and in their order. The error is errPartly if some
	// have taken effect and others cannot.
	transact(ctx context.Context, database int, commands [][]any) error
	// transactAll does the same for several transactions, in any order, and returns an error or nil for each.
	transactAll(ctx context.Context, database int, transactions [][][]any) []error
	// keys lists the keys of a database.
	keys(ctx context.Context, database int) iter.Seq2[string, error]
	// count returns how many keys a database has.
	count(ctx context.Context, database int) (int64, error)
	// exactExpiry reports whether there is PEXPIRETIME.
	exactExpiry() bool
	// name is how messages call the target.
	name() string
}

// cluster is a [Target].
type cluster struct{ client *client.Client }

// ToCluster writes to a cluster.
func ToCluster(c *client.Client) Target { return cluster{c} }

func (c cluster) name() string      { return "the cluster" }
func (c cluster) exactExpiry() bool { return true }

// run executes commands of different keys in one pipeline, and returns a result for each.
func (c cluster) run(ctx context.Context, database int, commands [][]any) []result {
	var batch client.Batch
	replies := make([]*client.Result[client.Value], len(commands))
	for i, args := range commands {
		replies[i] = batch.Do(args...)
	}
	// A request id for each key would fill the memory that a cluster has for them.
	_ = c.client.With(client.Database(database), client.WithoutRequestID()).Run(ctx, &batch)
	results := make([]result, len(commands))
	for i, reply := range replies {
		results[i].value, results[i].err = reply.Value()
	}
	return results
}

func (c cluster) do(ctx context.Context, database int, args []any) error {
	_, err := c.client.With(client.Database(database)).Do(ctx, args...)
	return err
}

var errPartly = errors.New("some commands of a transaction were refused")

// transact executes commands as one transaction. After errPartly the transaction took effect, but a command in it has
// failed.
func (c cluster) transact(ctx context.Context, database int, commands [][]any) error {
	var batch client.Batch
	for _, args := range commands {
		batch.Do(args...)
	}
	executed, err := c.client.With(client.Database(database)).Transact(ctx, &batch)
	if executed && err != nil {
		return errors.Join(errPartly, err)
	}
	return err
}

func (c cluster) transactAll(ctx context.Context, database int, transactions [][][]any) []error {
	results := make([]error, len(transactions))
	for i, commands := range transactions {
		results[i] = c.transact(ctx, database, commands)
	}
	return results
}

func (c cluster) keys(ctx context.Context, database int) iter.Seq2[string, error] {
	return c.client.With(client.Database(database)).Keys(ctx, "*")
}

func (c cluster) count(ctx context.Context, database int) (int64, error) {
	return c.client.With(client.Database(database)).Count(ctx)
}

// server is a [Target]: a Redis that is no cluster.
type server struct {
	source Source // says how to connect
	exact  bool
	// lacksNack is set for Valkey and Redis before 8.8: see forOlderStreams.
	lacksNack bool
	idle      chan *sourceConn
}

// ToRedis writes to a Redis or Valkey server of version 5.0 or later.
func ToRedis(ctx context.Context, s Source) (Target, error) {
	conn, err := s.dialIn(ctx)
	if err != nil {
		return nil, err
	}
	info, err := readInfo(ctx, conn.Conn)
	switch {
	case err != nil:
	case info["cluster_enabled"] == "1":
		err = errors.New("this is a node of a Redis Cluster: only single servers can be written to")
	case info["role"] == "slave":
		err = errors.New("this is a replica: name its master")
	case !info.atLeast(5, 0):
		err = errors.New(info.name() + " is too old: 5.0 is the first version that takes expiries as they are")
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	t := &server{
		source: s, exact: info.atLeast(7, 0), lacksNack: !info.atLeast(8, 8), idle: make(chan *sourceConn, workers),
	}
	t.idle <- conn
	return t, nil
}

func (s *server) name() string      { return "the Redis" }
func (s *server) exactExpiry() bool { return s.exact }

// with calls use with a connection to a database.
func (s *server) with(ctx context.Context, database int, use func(*client.Conn) error) error {
	var conn *sourceConn
	select {
	case conn = <-s.idle:
	default:
		var err error
		if conn, err = s.source.dialIn(ctx); err != nil {
			return err
		}
	}
	err := conn.choose(ctx, database)
	if err == nil {
		err = use(conn.Conn)
	}
	if conn.Err() == nil {
		select {
		case s.idle <- conn:
			return err
		default:
		}
	}
	_ = conn.Close()
	return err
}

// run executes commands in one pipeline, and returns a result for each. If the connection breaks, all have its error.
func (s *server) run(ctx context.Context, database int, commands [][]any) []result {
	results := make([]result, len(commands))
	err := s.with(ctx, database, func(conn *client.Conn) error {
		for _, args := range commands {
			if s.lacksNack {
				args = forOlderStreams(args)
			}
			if err := conn.Send(args...); err != nil {
				return err
			}
		}
		if err := conn.Flush(ctx); err != nil {
			return err
		}
		for i := range results {
			results[i].value, results[i].err = conn.Receive(ctx)
		}
		return nil
	})
	if err != nil {
		for i := range results {
			results[i].err = err
		}
	}
	return results
}

func (s *server) do(ctx context.Context, database int, args []any) error {
	return s.run(ctx, database, [][]any{args})[0].err
}

func (s *server) transact(ctx context.Context, database int, commands [][]any) error {
	return s.transactAll(ctx, database, [][][]any{commands})[0]
}

func (s *server) transactAll(ctx context.Context, database int, transactions [][][]any) []error {
	var all [][]any
	for _, commands := range transactions {
		all = append(append(append(all, []any{"MULTI"}), commands...), []any{"EXEC"})
	}
	replies, results := s.run(ctx, database, all), make([]error, len(transactions))
	for i, commands := range transactions {
		results[i] = outcome(replies[:len(commands)+2])
		replies = replies[len(commands)+2:]
	}
	return results
}

// outcome returns the error of a transaction from the replies to MULTI, the commands and EXEC.
func outcome(replies []result) error {
	var last result
	for _, last = range replies {
		if last.err != nil {
			return last.err
		}
	}
	for _, reply := range last.value.Elems {
		if err := reply.Err(); err != nil {
			return errors.Join(errPartly, err)
		}
	}
	return nil
}

// keys lists the keys of a database by SCAN. A key may come twice.
func (s *server) keys(ctx context.Context, database int) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for cursor := "0"; ; {
			reply := s.run(ctx, database, [][]any{{"SCAN", cursor, "COUNT", scanCount}})[0]
			page, err := parsePage(reply.value, reply.err)
			if err != nil {
				yield("", err)
				return
			}
			for _, key := range page.keys {
				if !yield(key, nil) {
					return
				}
			}
			if cursor = page.cursor; cursor == "0" {
				return
			}
		}
	}
}

func (s *server) count(ctx context.Context, database int) (int64, error) {
	reply := s.run(ctx, database, [][]any{{"DBSIZE"}})[0]
	return reply.value.Int, reply.err
}
