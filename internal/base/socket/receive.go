package socket

import "io"

// Receive reads the connection in a loop. After each read into buffer it calls the callback use with the number of
// bytes. use returns the buffer for the next read, or nil to make Receive return.
//
// On a plain socket on Linux, the whole loop runs within one call of Go's poller. This saves a read before each wait,
// which mostly finds nothing. Meanwhile no other goroutine can read the connection, and Close waits for use to return.
// So use must be quick.
//
// Receive may miss a reset that arrives together with bytes. The next write or call of Receive finds it. So use must
// return nil unless the bytes get a reply.
func (c *Conn) Receive(buffer []byte, use func(n int) (next []byte)) error {
	for buffer != nil {
		// Checked before each read, because the first Read may only just have detected that the client uses no TLS.
		if w := c.transport.Load(); w != nil && w.tls == nil {
			if c.receiver == nil {
				c.receiver = newReceiver(w.reader)
			}
			return c.receiver.receive(buffer, use)
		}
		n, err := c.Read(buffer)
		if n == 0 {
			return orEOF(err)
		}
		buffer = use(n)
	}
	return nil
}

func orEOF(err error) error {
	if err == nil {
		return io.EOF
	}
	return err
}
