package socket

import "io"

// Receive waits for bytes as Read does, and calls use with their number. use returns the buffer for the next bytes, or
// nil to make Receive return.
//
// On a plain socket on Linux, Receive stays in one call of the poller until then. This saves a system call before each
// wait, which mostly finds nothing. Meanwhile nobody else can read the connection, and Close waits for use. So use must
// be quick.
func (c *Conn) Receive(buffer []byte, use func(n int) (next []byte)) error {
	for buffer != nil {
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
