package wide

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/katakv/katakv/bench/internal/servers"
	"github.com/katakv/katakv/bench/internal/traffic"
	"github.com/katakv/katakv/internal/store/command"
)

// maxUnreadCommands is how many commands are sent before replies are read. More could fill the socket's buffers.
const maxUnreadCommands = 500

// awaitReplica blocks until a primary of a Redis Cluster and its replica have synced the connection's writes.
// Each of the two commands asks the replica for its offsets once. It answers the first question before it syncs, so
// WAITAOF alone would wait for the report that a replica sends once per second.
var awaitReplica = [][]string{{"WAIT", "1", "0"}, {"WAITAOF", "1", "1", "0"}}

// connection has a socket to each of [target.entries].
type connection []*traffic.Conn

// request has a pipeline for each socket of a connection.
type request []traffic.Pipeline

// entries returns the processes that clients connect to: the primaries of a Redis Cluster, and otherwise the first.
func (t *target) entries() servers.Cluster {
	if t.spec.RedisCluster {
		return t.cluster[:servers.RedisPrimaries]
	}
	return t.cluster[:1]
}

// entryOf returns the one of the entries that serves a key.
func (t *target) entryOf(key string) *servers.Process {
	if t.spec.RedisCluster {
		return t.cluster[servers.PrimaryOf([]byte(key))]
	}
	return t.cluster[0]
}

// dial returns a connection that is closed when ctx ends.
func (t *target) dial(ctx context.Context) (c connection, err error) {
	for _, p := range t.entries() {
		conn, err := traffic.Dial(ctx, p.Addr)
		if err != nil {
			return nil, err
		}
		c = append(c, conn)
	}
	return c, nil
}

// send runs commands on a new connection.
func (t *target) send(ctx context.Context, commands [][]string) error {
	ctx, disconnect := context.WithCancel(ctx)
	defer disconnect()
	conn, err := t.dial(ctx)
	if err != nil {
		return err
	}
	return conn.exchange(t.newRequest(commands))
}

// newRequest encodes commands for the target.
func (t *target) newRequest(commands [][]string) request {
	pipelines := [][][]string{commands}
	if t.spec.RedisCluster {
		pipelines = byPrimary(commands)
	}
	r := make(request, len(pipelines))
	for i := range pipelines {
		encode(&r[i], pipelines[i])
	}
	return r
}

func encode(p *traffic.Pipeline, commands [][]string) {
	for _, args := range commands {
		p.Read(args[0], len(args)-1)
		for _, arg := range args[1:] {
			p.Text(arg)
		}
	}
}

// byPrimary divides commands among the primaries of a Redis Cluster by their first keys. All primaries get those
// without a key. A pipeline that may write ends with awaitReplica.
func byPrimary(commands [][]string) [][][]string {
	pipelines := make([][][]string, servers.RedisPrimaries)
	for _, args := range commands {
		key, hasKey := firstKey(args)
		for i := range pipelines {
			if !hasKey || servers.PrimaryOf(key) == i {
				pipelines[i] = append(pipelines[i], args)
			}
		}
	}
	for i := range pipelines {
		if slices.ContainsFunc(pipelines[i], mayWrite) {
			pipelines[i] = append(pipelines[i], awaitReplica...)
		}
	}
	return pipelines
}

// parse looks a command up in the table.
func parse(args []string) (op command.Operation, isValid bool) {
	words := make([][]byte, len(args))
	for i, arg := range args {
		words[i] = []byte(arg)
	}
	op, refusal := command.Parse(words)
	return op, refusal == nil
}

func firstKey(args []string) (key []byte, found bool) {
	op, isValid := parse(args)
	if !isValid || op.NumKeys() == 0 {
		return nil, false
	}
	return op.Key(0), true
}

func lacksKey(args []string) bool {
	_, found := firstKey(args)
	return !found
}

func mayWrite(args []string) bool {
	op, isValid := parse(args)
	return isValid && op.Writes()
}

// exchange sends all pipelines of a request before it waits for the replies to any.
func (c connection) exchange(r request) error {
	sent := make(chan error, len(c))
	for i, conn := range c {
		send := func() {
			_, err := conn.Send(&r[i])
			sent <- err
		}
		switch {
		case r[i].Commands == 0:
			sent <- nil
		case r[i].Commands > maxUnreadCommands:
			go send()
		default:
			send()
		}
	}
	for i, conn := range c {
		failure, err := conn.Receive(r[i].Commands)
		if failure != "" && failure != traffic.MissingData {
			return fmt.Errorf("%w: %s", errRefused, failure)
		}
		if err != nil {
			return err
		}
	}
	var err error
	for range c {
		err = cmp.Or(err, <-sent)
	}
	return err
}
