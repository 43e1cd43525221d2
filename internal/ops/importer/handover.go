package importer

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/store/rdb"
)

// Handover writes values to another server over one connection, as MIGRATE does. One goroutine may use it.
type Handover struct {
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

// slowestBytes is how many bytes a second must arrive at least. Less counts as no progress.
const slowestBytes = 1 << 20

// Errors of a connection. They hide the reason: whoever may send MIGRATE would learn from it what is in this network.
var (
	ErrConnecting = errors.New("error or timeout connecting to target instance")
	// ErrSilent leaves open whether the command took effect.
	ErrSilent = errors.New("error or timeout reading from target instance")
)

// Connect connects to another server. A refusal is a [*client.ReplyError]. timeout is the longest time without
// progress.
func Connect(ctx context.Context, to Destination, timeout time.Duration) (*Handover, error) {
	// Neither the path of a socket nor the name of a service is meant.
	if port, err := strconv.ParseUint(to.Port, 10, 16); err != nil || port == 0 || strings.HasPrefix(to.Host, "/") {
		return nil, ErrConnecting
	}
	dialing, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conn, err := client.Dial(dialing, net.JoinHostPort(to.Host, to.Port), client.Options{Timeout: -1, TLS: to.TLS})
	if err != nil {
		return nil, ErrConnecting
	}
	h := &Handover{conn, timeout}
	switch {
	case to.User != "":
		err = h.do(ctx, "AUTH", to.User, to.Password)
	case to.Password != "":
		err = h.do(ctx, "AUTH", to.Password)
	}
	if err == nil && to.Database != 0 {
		err = h.do(ctx, "SELECT", to.Database)
	}
	if err != nil {
		h.Close()
		return nil, err
	}
	return h, nil
}

// Close closes the connection.
func (h *Handover) Close() { _ = h.conn.Close() }

// do sends one command. A refusal is a [*client.ReplyError], any other error is [ErrSilent].
func (h *Handover) do(ctx context.Context, args ...any) error {
	return h.execute(ctx, [][]any{args}, false)
}

// exchange sends commands with so many bytes of values together, and passes each reply to take. It returns the first
// error of take, after all replies have arrived, or [ErrSilent].
func (h *Handover) exchange(
	ctx context.Context, bytes int, commands [][]any, take func(i int, reply client.Value, refusal error) error,
) error {
	patience := h.timeout + time.Duration(bytes/slowestBytes)*time.Second
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for _, args := range commands {
		if h.conn.Send(args...) != nil {
			return ErrSilent
		}
	}
	if h.conn.Flush(ctx) != nil {
		return ErrSilent
	}
	var first error
	for i := range commands {
		reply, err := h.conn.Receive(ctx)
		if h.conn.Err() != nil {
			return ErrSilent
		}
		if err := take(i, reply, err); first == nil {
			first = err
		}
	}
	return first
}

// Write writes keys, and returns for each whether the other server has acknowledged it.
func (h *Handover) Write(ctx context.Context, copies []Copy) []error {
	commands, results, size := make([][]any, len(copies)), make([]error, len(copies)), 0
	for i, c := range copies {
		commands[i] = []any{"RESTORE", c.Key, strconv.FormatInt(c.Expires, 10), c.Payload, "ABSTTL"}
		if c.Replace {
			commands[i] = append(commands[i], "REPLACE")
		}
		results[i] = ErrSilent
		size += len(c.Payload)
	}
	_ = h.exchange(ctx, size, commands, func(i int, _ client.Value, refusal error) error {
		results[i] = refusal
		return nil
	})
	for i := range copies {
		if !isRefusal(results[i]) {
			continue
		}
		// A KataKV takes large collections in pieces only, and old versions of Redis not every form of a payload.
		v, unreadable := parseValue(copies[i].Payload)
		if unreadable == nil && v.Type != rdb.String && v.Lost == "" {
			results[i] = h.writePieces(ctx, &copies[i], &v)
		}
	}
	return results
}

// writePieces writes a collection by a [replacement].
func (h *Handover) writePieces(ctx context.Context, c *Copy, v *rdb.Value) error {
	err := (&replacement{
		key: string(c.Key), value: v, expires: c.Expires, keepExisting: !c.Replace, execute: h.execute, parallel: 1,
	}).write(ctx)
	if errors.Is(err, errStagingLost) {
		return &client.ReplyError{Prefix: "ERR", Text: "ERR " + err.Error()}
	}
	return err
}

// execute sends the commands of a [replacement] as one pipeline.
func (h *Handover) execute(ctx context.Context, commands [][]any, _ bool) error {
	bytes := 0
	for _, command := range commands {
		bytes += commandBytes(command)
	}
	return h.exchange(ctx, bytes, commands, func(i int, reply client.Value, refusal error) error {
		if refusal == nil && commands[i][0] == "RENAMENX" && reply.Int == 0 {
			return &client.ReplyError{Prefix: "BUSYKEY", Text: "BUSYKEY Target key name already exists."}
		}
		return refusal
	})
}
