package importer

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/store/rdb"
)

// scanCount is the COUNT of SCAN: a server works on one page for less than a millisecond.
const scanCount = 1000

// sourceConn is a connection that knows its selected database.
type sourceConn struct {
	*client.Conn
	database int
}

// choose selects a database.
func (c *sourceConn) choose(ctx context.Context, database int) error {
	if c.database == database {
		return nil
	}
	if _, err := c.Do(ctx, "SELECT", database); err != nil {
		return fmt.Errorf("select database %d of %s: %w", database, c.Addr(), err)
	}
	c.database = database
	return nil
}

// result is the reply to a command, or its error.
type result struct {
	value client.Value
	err   error
}

// pipeline sends commands together and returns a result for each. The error is that of the connection. With asking,
// ASKING precedes each command, as a master requires for a slot that it is importing.
func (c *sourceConn) pipeline(ctx context.Context, asking bool, commands ...[]any) ([]result, error) {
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
	results := make([]result, len(commands))
	for i := range results {
		if asking {
			_, _ = c.Receive(ctx) // if ASKING failed, the command fails too
		}
		results[i].value, results[i].err = c.Receive(ctx)
	}
	return results, c.Err()
}

// forEach returns one command for each key: the words, followed by the key.
func forEach(keys []string, words ...any) [][]any {
	commands := make([][]any, len(keys))
	for i, key := range keys {
		commands[i] = append(slices.Clip(words), key)
	}
	return commands
}

// firstError returns the first error among results, or nil.
func firstError(results []result) error {
	for _, r := range results {
		if r.err != nil {
			return r.err
		}
	}
	return nil
}

// field returns a field of a reply such as that of XINFO.
func field(reply client.Value, name string) client.Value {
	for i := 0; i+1 < len(reply.Elems); i += 2 {
		if reply.Elems[i].Text() == name {
			return reply.Elems[i+1]
		}
	}
	return client.Value{}
}

// page is a reply to SCAN.
type page struct {
	cursor string
	keys   []string
}

// parsePage parses the reply to SCAN or one of its variants.
func parsePage(reply client.Value, err error) (page, error) {
	if err == nil && len(reply.Elems) != 2 {
		err = fmt.Errorf("SCAN answers %v", reply)
	}
	if err != nil {
		return page{}, fmt.Errorf("list keys: %w", err)
	}
	p := page{cursor: reply.Elems[0].Text()}
	for _, key := range reply.Elems[1].Elems {
		p.keys = append(p.keys, string(key.Bytes))
	}
	return p, nil
}

// Executor executes one command.
type Executor func(ctx context.Context, args ...any) (client.Value, error)

// Scan calls visit with each page of a command such as SCAN or HSCAN key, until visit returns false or an error.
func Scan(ctx context.Context, do Executor, command []any, count int, visit func([]string) (bool, error)) error {
	for cursor := "0"; ; {
		page, err := parsePage(do(ctx, append(slices.Clip(command), cursor, "COUNT", count)...))
		if err != nil {
			return err
		}
		if more, err := visit(page.keys); !more || err != nil || page.cursor == "0" {
			return err
		}
		cursor = page.cursor
	}
}

// dumpFunctions returns the reply to FUNCTION DUMP, or nil if the server has no libraries or does not show them. If it
// may have some that the user must not read, note says so.
func (c *sourceConn) dumpFunctions(ctx context.Context, note func(string)) ([]byte, error) {
	reply, err := c.Do(ctx, "FUNCTION", "DUMP")
	if refused, ok := errors.AsType[*client.ReplyError](err); ok {
		info, err := c.readInfo(ctx)
		if err == nil && info.atLeast(7, 0) && info["number_of_libraries"] != "0" {
			note(fmt.Sprintf("LEFT OUT: functions, if there are any: FUNCTION DUMP failed: %v", refused))
		}
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("read the functions: %w", err)
	}
	payload := []byte(reply.Text())
	if len(payload) <= len(rdb.SealFunctions(nil)) {
		return nil, nil
	}
	return payload, nil
}

// Pool reuses connections to one server.
type Pool struct {
	Source
	idle chan *sourceConn
}

// NewPool returns a pool that keeps up to size idle connections.
func NewPool(s Source, size int) *Pool { return &Pool{s, make(chan *sourceConn, size)} }

// Run executes commands in one pipeline, and returns a result for each.
func (p *Pool) Run(ctx context.Context, database int, commands ...[]any) (results []result) {
	var conn *sourceConn
	var err error
	select {
	case conn = <-p.idle:
	default:
		conn, err = p.dial(ctx)
	}
	if err == nil {
		defer p.release(conn)
		if err = conn.choose(ctx, database); err == nil {
			results, err = conn.pipeline(ctx, false, commands...)
		}
	}
	if results == nil { // otherwise only the commands without a reply have the connection's error
		return slices.Repeat([]result{{err: err}}, len(commands))
	}
	return results
}

func (p *Pool) release(conn *sourceConn) {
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
func (p *Pool) Section(ctx context.Context, name string) (serverInfo, error) {
	reply := p.Run(ctx, 0, []any{"INFO", name})[0]
	return parseInfo(reply.value.Text()), reply.err
}
