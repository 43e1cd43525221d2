package migrate

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/dump"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/store/rdb"
)

// Conn writes values to another server over one connection, as MIGRATE does. One goroutine may use it.
type Conn struct {
	conn    *client.Conn
	timeout time.Duration // how long the other server may take for little data
}

// Destination is a database of a Redis, Valkey or KataKV.
type Destination struct {
	Host, Port     string
	TLS            *tls.Config // nil without TLS
	User, Password string      // without a user, the password is that of the default one
	Database       int64
}

// Copy is a key for another server.
type Copy struct {
	Key, Payload []byte // Payload is what DUMP returned.
	Expires      int64  // In milliseconds since 1970; 0: never.
	// Replace says that the key may exist there. Without it an existing key is refused with BUSYKEY.
	Replace bool
}

// slowestBytes is the lowest transfer rate, in bytes per second, that the timeout of a request allows for.
const slowestBytes = 1 << 20

// Errors of a connection. They hide the reason: whoever may send MIGRATE would learn from it what is in this network.
var (
	ErrConnecting = errors.New("error or timeout connecting to target instance")
	// ErrSilent leaves open whether the command took effect.
	ErrSilent = errors.New("error or timeout reading from target instance")
)

// Connect opens the connection for a MIGRATE command: it dials the destination, authenticates, and selects the
// database. An error reply is returned as a [*client.ReplyError]. Network errors hide their cause, so that MIGRATE
// cannot be used to explore the network. timeout bounds the dial, and each later exchange as a whole; see
// [Conn.exchange] for large values.
func Connect(ctx context.Context, to Destination, timeout time.Duration) (*Conn, error) {
	// The address comes from a client. Accept only a host and a numeric port, not a Unix socket or a service name.
	if port, err := strconv.ParseUint(to.Port, 10, 16); err != nil || port == 0 || strings.HasPrefix(to.Host, "/") {
		return nil, ErrConnecting
	}
	dialing, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conn, err := client.Dial(dialing, net.JoinHostPort(to.Host, to.Port), client.Options{Timeout: -1, TLS: to.TLS})
	if err != nil {
		return nil, ErrConnecting
	}
	c := &Conn{conn, timeout}
	switch {
	case to.User != "":
		err = c.do(ctx, "AUTH", to.User, to.Password)
	case to.Password != "":
		err = c.do(ctx, "AUTH", to.Password)
	}
	if err == nil && to.Database != 0 {
		err = c.do(ctx, "SELECT", to.Database)
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// Close closes the connection.
func (c *Conn) Close() { _ = c.conn.Close() }

// do sends one command. A refusal is a [*client.ReplyError], any other error is [ErrSilent].
func (c *Conn) do(ctx context.Context, args ...any) error {
	return c.execute(ctx, [][]any{args}, false)
}

// exchange sends commands as one pipeline, and passes each reply or error reply to take. bytes is the size of their
// values, which extends the timeout by a second for each slowestBytes. It returns the first error of take after all
// replies have arrived, or [ErrSilent] if the connection fails.
func (c *Conn) exchange(
	ctx context.Context, bytes int, commands [][]any, take func(i int, reply client.Value, refusal error) error,
) error {
	patience := c.timeout + time.Duration(bytes/slowestBytes)*time.Second
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for _, args := range commands {
		if c.conn.Send(args...) != nil {
			return ErrSilent
		}
	}
	if c.conn.Flush(ctx) != nil {
		return ErrSilent
	}
	var first error
	for i := range commands {
		reply, err := c.conn.Receive(ctx)
		if c.conn.Err() != nil {
			return ErrSilent
		}
		if err := take(i, reply, err); first == nil {
			first = err
		}
	}
	return first
}

// Write sends keys to the destination of a MIGRATE by pipelined RESTOREs. It returns a result for each: nil if the key
// was acknowledged, the server's error reply, or [ErrSilent] if the outcome is unknown. A collection whose RESTORE is
// rejected is written again in chunks. The types of modules are sent unless the server is known to lack them.
func (c *Conn) Write(ctx context.Context, copies []Copy) []error {
	var commands [][]any
	var sent []int // index in copies of each command
	results, size := make([]error, len(copies)), 0
	checked := map[*dump.Module]error{nil: nil}
	for i, key := range copies {
		module := dump.ModuleOf(key.Payload)
		if _, known := checked[module]; !known {
			checked[module] = c.checkModule(ctx, module)
		}
		if checked[module] != nil {
			results[i] = checked[module]
			continue
		}
		restore := []any{"RESTORE", key.Key, strconv.FormatInt(key.Expires, 10), key.Payload, "ABSTTL"}
		if key.Replace {
			restore = append(restore, "REPLACE")
		}
		commands, sent, results[i] = append(commands, restore), append(sent, i), ErrSilent
		size += len(key.Payload)
	}
	_ = c.exchange(ctx, size, commands, func(i int, _ client.Value, refusal error) error {
		results[sent[i]] = refusal
		return nil
	})
	for _, i := range sent {
		if !remote.IsRefusal(results[i]) {
			continue
		}
		// KataKV accepts large collections only in chunks, and old versions of Redis reject some payload encodings.
		// Chunks are no alternative if parsing has dropped some of the content (Lost).
		v, unreadable := dump.Parse(copies[i].Payload)
		if unreadable == nil && v.Type != rdb.String && v.Module != rdb.DocumentModule && v.Lost == "" {
			results[i] = c.writeChunks(ctx, &copies[i], &v)
		}
	}
	return results
}

// checkModule returns an error if values of a type cannot be sent to the other server.
func (c *Conn) checkModule(ctx context.Context, module *dump.Module) error {
	return c.exchange(ctx, 0, [][]any{module.Probe()}, func(_ int, reply client.Value, _ error) error {
		if dump.LacksModule(reply) {
			return module.ErrMissing
		}
		return nil
	})
}

// writeChunks is MIGRATE's fallback for a collection whose RESTORE was rejected. A [dump.Replacement] builds it in
// chunks under a staging key and renames that, so the key changes atomically. A lost staging key is reported like an
// error reply of the destination.
func (c *Conn) writeChunks(ctx context.Context, key *Copy, v *rdb.Value) error {
	err := (&dump.Replacement{
		Key: string(key.Key), Value: v, Expires: key.Expires, KeepExisting: !key.Replace,
		Execute: c.execute, Parallel: 1,
	}).Write(ctx)
	if errors.Is(err, dump.ErrStagingLost) {
		return &client.ReplyError{Prefix: "ERR", Text: "ERR " + err.Error()}
	}
	return err
}

// execute sends commands as one pipeline, and returns the first error. It serves as Execute of a [dump.Replacement]. A
// RENAMENX that finds an existing key becomes BUSYKEY, the error that RESTORE without REPLACE gives.
func (c *Conn) execute(ctx context.Context, commands [][]any, _ bool) error {
	bytes := 0
	for _, command := range commands {
		bytes += dump.CommandBytes(command)
	}
	return c.exchange(ctx, bytes, commands, func(i int, reply client.Value, refusal error) error {
		if refusal == nil && commands[i][0] == "RENAMENX" && reply.Int == 0 {
			return &client.ReplyError{Prefix: "BUSYKEY", Text: "BUSYKEY Target key name already exists."}
		}
		return refusal
	})
}
