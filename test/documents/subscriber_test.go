package documents

import (
	"errors"
	"net"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/test/harness"
)

// subscriber is a RESP2 connection that receives the messages of one channel.
type subscriber struct {
	t      *testing.T
	conn   net.Conn
	parser *resp.ReplyParser
	id     int64
}

func subscribe(t *testing.T, addr, channel string) *subscriber {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	if _, err := conn.Write([]byte("CLIENT ID\r\nSUBSCRIBE " + channel + "\r\n")); err != nil {
		t.Fatal(err)
	}
	s := &subscriber{t: t, conn: conn, parser: resp.NewReplyParser(resp.DefaultReplyLimits())}
	s.id = s.receive().Int
	s.receive()
	return s
}

// next returns the next message, or the first key of an invalidation.
func (s *subscriber) next() string {
	payload := s.receive().Elems[2]
	if len(payload.Elems) > 0 {
		payload = payload.Elems[0]
	}
	return string(payload.Bytes)
}

func (s *subscriber) receive() resp.Value {
	_ = s.conn.SetDeadline(time.Now().Add(harness.Patience))
	for {
		value, parseErr := s.parser.Next()
		if parseErr == nil {
			return value
		}
		n, err := s.conn.Read(s.parser.Space(4096))
		if err != nil {
			s.t.Fatal(errors.Join(parseErr, err))
		}
		s.parser.Commit(n)
	}
}
