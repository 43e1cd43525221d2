package failover

import (
	"context"

	"github.com/katakv/katakv/client"
)

// DialKataKV connects to the plain port of a node of KataKV.
func DialKataKV(ctx context.Context, addr, key string) (Conn, error) {
	conn, err := client.Dial(ctx, addr, client.Options{})
	if err != nil {
		return nil, err
	}
	return &katakvConn{conn, key}, nil
}

// katakvValue is the value that writers write. It is as short as typical values of applications.
const katakvValue = "0123456789abcdef"

type katakvConn struct {
	conn *client.Conn
	key  string
}

func (c *katakvConn) Write(ctx context.Context) error {
	_, err := c.conn.Do(ctx, "SET", c.key, katakvValue)
	return err
}

func (c *katakvConn) Broken() bool { return c.conn.Err() != nil }

func (c *katakvConn) Close() { _ = c.conn.Close() }
