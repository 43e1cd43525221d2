package remote

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/store/rdb"
)

// ScanCount is the COUNT of SCAN: a server works on one page for less than a millisecond.
const ScanCount = 1000

// Conn is a connection that knows its selected database.
type Conn struct {
	*client.Conn
	database int
}

// Select selects a database, unless the connection has it selected already.
func (c *Conn) Select(ctx context.Context, database int) error {
	if c.database == database {
		return nil
	}
	if _, err := c.Do(ctx, "SELECT", database); err != nil {
		return fmt.Errorf("select database %d of %s: %w", database, c.Addr(), err)
	}
	c.database = database
	return nil
}

// Result is the reply to a command, or its error.
type Result struct {
	Value client.Value
	Err   error
}

// Pipeline sends commands together and returns a result for each. The error is that of the connection. With asking,
// ASKING precedes each command, as a Redis Cluster master requires for a slot that it is importing.
func (c *Conn) Pipeline(ctx context.Context, asking bool, commands ...[]any) ([]Result, error) {
	for _, args := range commands {
		if asking {
			if err := c.Send("ASKING"); err != nil {
				return nil, err
			}
		}
		if err := c.Send(args...); err != nil {
			return nil, err
		}
	}
	if err := c.Flush(ctx); err != nil {
		return nil, err
	}
	results := make([]Result, len(commands))
	for i := range results {
		if asking {
			_, _ = c.Receive(ctx) // if ASKING failed, the command fails too
		}
		results[i].Value, results[i].Err = c.Receive(ctx)
	}
	return results, c.Err()
}

// ForEach returns one command for each key: the words, followed by the key.
func ForEach(keys []string, words ...any) [][]any {
	commands := make([][]any, len(keys))
	for i, key := range keys {
		commands[i] = append(slices.Clip(words), key)
	}
	return commands
}

// FirstError returns the first error among results, or nil.
func FirstError(results []Result) error {
	for _, r := range results {
		if r.Err != nil {
			return r.Err
		}
	}
	return nil
}

// Field returns the value for name in a reply of alternating names and values, such as that of XINFO, or the zero
// Value.
func Field(reply client.Value, name string) client.Value {
	for i := 0; i+1 < len(reply.Elems); i += 2 {
		if reply.Elems[i].Text() == name {
			return reply.Elems[i+1]
		}
	}
	return client.Value{}
}

// Page is a reply to SCAN.
type Page struct {
	Cursor string
	Keys   []string
}

// ParsePage parses the reply to SCAN or one of its variants.
func ParsePage(reply client.Value, err error) (Page, error) {
	if err == nil && len(reply.Elems) != 2 {
		err = fmt.Errorf("unexpected reply to SCAN: %v", reply)
	}
	if err != nil {
		return Page{}, fmt.Errorf("list keys: %w", err)
	}
	p := Page{Cursor: reply.Elems[0].Text()}
	for _, key := range reply.Elems[1].Elems {
		p.Keys = append(p.Keys, string(key.Bytes))
	}
	return p, nil
}

// Executor executes one command.
type Executor func(ctx context.Context, args ...any) (client.Value, error)

// Scan calls visit with each page of a command such as SCAN or HSCAN key, until visit returns false or an error.
func Scan(ctx context.Context, do Executor, command []any, count int, visit func([]string) (bool, error)) error {
	for cursor := "0"; ; {
		page, err := ParsePage(do(ctx, append(slices.Clip(command), cursor, "COUNT", count)...))
		if err != nil {
			return err
		}
		if more, err := visit(page.Keys); !more || err != nil || page.Cursor == "0" {
			return err
		}
		cursor = page.Cursor
	}
}

// DumpFunctions returns the server's function libraries as the payload of FUNCTION DUMP, or nil if it has none or
// rejects the command. A rejection is no error, since servers before Redis 7.0 have no functions. If a newer server may
// have libraries, it calls onNote with a warning that they are left out.
func (c *Conn) DumpFunctions(ctx context.Context, onNote func(string)) ([]byte, error) {
	reply, err := c.Do(ctx, "FUNCTION", "DUMP")
	if refused, ok := errors.AsType[*client.ReplyError](err); ok {
		info, err := c.ReadInfo(ctx)
		if err == nil && info.AtLeast(7, 0) && info["number_of_libraries"] != "0" {
			onNote(fmt.Sprintf("LEFT OUT: functions, if there are any: FUNCTION DUMP failed: %v", refused))
		}
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("read the functions: %w", err)
	}
	payload := []byte(reply.Text())
	if len(payload) <= len(rdb.SealFunctions(nil)) { // the size of a payload without libraries
		return nil, nil
	}
	return payload, nil
}

// Pool reuses connections to one server.
type Pool struct {
	Server
	idle chan *Conn
}

// NewPool returns a pool that keeps up to size idle connections.
func NewPool(s Server, size int) *Pool { return &Pool{s, make(chan *Conn, size)} }

// Run executes commands in one pipeline on an idle or new connection, with a database selected, and returns a result
// for each. If the commands cannot be sent, every result has that error.
func (p *Pool) Run(ctx context.Context, database int, commands ...[]any) (results []Result) {
	var conn *Conn
	var err error
	select {
	case conn = <-p.idle:
	default:
		conn, err = p.Dial(ctx)
	}
	if err == nil {
		defer p.release(conn)
		if err = conn.Select(ctx, database); err == nil {
			results, err = conn.Pipeline(ctx, false, commands...)
		}
	}
	if results == nil { // otherwise only the commands without a reply have the connection's error
		return slices.Repeat([]Result{{Err: err}}, len(commands))
	}
	return results
}

// release returns a connection to the pool, or closes it if it is broken or the pool is full.
func (p *Pool) release(conn *Conn) {
	if conn.Err() == nil {
		select {
		case p.idle <- conn:
			return
		default:
		}
	}
	_ = conn.Close()
}

// Section reads a section of INFO.
func (p *Pool) Section(ctx context.Context, name string) (Info, error) {
	reply := p.Run(ctx, 0, []any{"INFO", name})[0]
	return ParseInfo(reply.Value.Text()), reply.Err
}
