package traffic

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"
)

const (
	// replyTimeout is far above any write stall. It ends a trial whose server hangs.
	replyTimeout = 2 * time.Minute

	readBufferBytes = 64 << 10

	// MissingData is the failure of a null or empty reply.
	MissingData = "loaded data is missing"
)

// Conn is a RESP2 connection that checks replies and discards them, without allocating.
type Conn struct {
	socket net.Conn
	reader *bufio.Reader
	detach func() bool
}

// Dial connects to a server. The end of ctx interrupts the connection's I/O.
func Dial(ctx context.Context, addr string) (*Conn, error) {
	socket, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	detach := context.AfterFunc(ctx, func() { _ = socket.Close() })
	return &Conn{socket: socket, reader: bufio.NewReaderSize(socket, readBufferBytes), detach: detach}, nil
}

// Close closes the connection.
func (c *Conn) Close() {
	c.detach()
	_ = c.socket.Close()
}

// Send writes a pipeline, and returns when it began.
func (c *Conn) Send(commands *Pipeline) (time.Time, error) {
	now := time.Now()
	if err := c.socket.SetDeadline(now.Add(replyTimeout)); err != nil {
		return now, err
	}
	_, err := c.socket.Write(commands.buf)
	return now, err
}

// Receive consumes count replies. failure describes the first one that is or contains an error, or else a null or an
// empty array. After an err the connection is unusable.
func (c *Conn) Receive(count int) (failure string, err error) {
	for ; count > 0; count-- {
		line, err := c.reader.ReadSlice('\n')
		if errors.Is(err, bufio.ErrBufferFull) && line[0] == '-' { // Kvrocks repeats all arguments of an unknown command
			line = []byte("-a very long error\r\n")
			_, err = c.reader.ReadBytes('\n')
		}
		if err != nil {
			return "", err
		}
		if len(line) < len("+\r\n") {
			return "", fmt.Errorf("invalid reply %q", line)
		}
		kind, text := line[0], line[1:len(line)-2]
		if kind == '+' || kind == ':' {
			continue
		}
		if kind == '-' {
			if failure == "" || failure == MissingData {
				failure = string(text)
			}
			continue
		}
		length, err := strconv.Atoi(string(text))
		switch {
		case err != nil || kind != '$' && kind != '*':
			return "", fmt.Errorf("invalid reply %q", line)
		case kind == '*' && length > 0:
			count += length
		case kind == '$' && length >= 0:
			if _, err := c.reader.Discard(length + len("\r\n")); err != nil {
				return "", err
			}
		default:
			failure = cmp.Or(failure, MissingData)
		}
	}
	return failure, nil
}
