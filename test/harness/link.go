package harness

import (
	"bytes"
	"context"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
)

// linkHost is a loopback address on which no node listens.
const linkHost = "127.0.50.1"

// Link is a slow and unreliable connection to a cluster, as from another region. It forwards the plain and HTTP port
// of each node from the same ports of another loopback address.
type Link struct {
	// URL is the setting follow for a standby behind the link.
	URL string
	// Broken makes the link close every connection that is used.
	Broken atomic.Bool
	// Bytes counts what was forwarded, in both directions.
	Bytes atomic.Int64

	delay   time.Duration
	running sync.WaitGroup
}

// NewLink returns a link that delays data in each direction, until the test ends.
func NewLink(t *testing.T, to *localcluster.Cluster, delay time.Duration) *Link {
	t.Helper()
	l := &Link{delay: delay}
	t.Cleanup(l.running.Wait)
	var plain []string
	for _, n := range to.Nodes {
		plain = append(plain, l.listen(t, n.Plain))
		l.listen(t, n.HTTP)
	}
	l.URL = "katakv://" + strings.Join(plain, ",")
	return l
}

func (l *Link) listen(t *testing.T, target string) string {
	t.Helper()
	require.Linux(t, "loopback addresses other than 127.0.0.1")
	_, port, _ := net.SplitHostPort(target)
	listener, err := net.Listen("tcp", net.JoinHostPort(linkHost, port))
	if err != nil {
		t.Fatal(err)
	}
	context.AfterFunc(t.Context(), func() { _ = listener.Close() })
	l.running.Go(func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			far, err := net.Dial("tcp", target)
			if err != nil {
				_ = near.Close()
				continue
			}
			context.AfterFunc(t.Context(), func() { _, _ = near.Close(), far.Close() })
			l.forward(near, far)
			l.forward(far, near)
		}
	})
	return listener.Addr().String()
}

func (l *Link) forward(from, to net.Conn) {
	type packet struct {
		data []byte
		due  time.Time
	}
	packets := make(chan packet, 256)
	l.running.Go(func() {
		defer close(packets)
		for buffer := make([]byte, 64<<10); ; {
			n, err := from.Read(buffer)
			if err != nil || l.Broken.Load() {
				return
			}
			l.Bytes.Add(int64(n))
			packets <- packet{bytes.Clone(buffer[:n]), time.Now().Add(l.delay)}
		}
	})
	l.running.Go(func() {
		defer to.Close()
		for p := range packets {
			time.Sleep(time.Until(p.due)) // real time: the link's latency
			_, _ = to.Write(p.data)       // after a failure, the other direction closes from
		}
	})
}
